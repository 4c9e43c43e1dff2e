<script setup lang="ts">
import { ref, watch } from 'vue'

const { code } = defineProps<{ code: string; problem: string | undefined }>()
const emit = defineEmits<{ change: [code: string] }>()

/** How long to wait after the last keystroke before running the pipe, since half-typed code is usually invalid. */
const restMs = 400

const typed = ref(code)
watch(typed, (text, _before, onNextChange) => {
  const timer = setTimeout(() => emit('change', text), restMs)
  onNextChange(() => clearTimeout(timer))
})
</script>

<template>
  <div class="editor">
    <label for="pipe"><b>Your pipe.</b> Use the four streams and anything from RxJS.</label>
    <textarea
      id="pipe"
      v-model="typed"
      rows="4"
      wrap="off"
      spellcheck="false"
      autocapitalize="off"
      autocorrect="off"
      aria-describedby="pipe-problem"
      :aria-invalid="problem !== undefined"
    />
    <p id="pipe-problem" :class="{ problem }" role="status">{{ problem }}</p>
  </div>
</template>

<style scoped>
.editor {
  display: grid;
  gap: 6px;
  align-content: start;
}
</style>
