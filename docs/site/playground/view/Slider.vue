<script setup lang="ts">
import { ref, watch } from 'vue'

const { value } = defineProps<{ label: string; unit: string; max: number; step: number; value: number }>()
defineEmits<{ change: [value: number] }>()

/** The value shown while dragging. Only the value on release is emitted as a change. */
const shown = ref(value)
watch(
  () => value,
  () => {
    shown.value = value
  },
)
</script>

<template>
  <label class="slider">
    <span class="name">{{ label }}</span>
    <input
      v-model.number="shown"
      type="range"
      min="0"
      :max
      :step
      :aria-valuetext="`${shown} ${unit}`"
      @change="$emit('change', shown)"
    />
    <span aria-hidden="true">{{ shown }} {{ unit }}</span>
  </label>
</template>

<style scoped>
.name {
  width: 52px;
}
</style>
