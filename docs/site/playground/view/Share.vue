<script setup lang="ts">
import { withBase } from 'vitepress'
import { computed, ref, useTemplateRef, watch } from 'vue'
import { formatRun } from '../run/link.js'
import { limits } from '../run/run.js'
import type { Player } from './player.js'

const { player } = defineProps<{ player: Player }>()
defineEmits<{ startOver: [nodeCount: number] }>()
const { state } = player

const dialog = useTemplateRef('dialog')
const shown = ref<'link' | 'test'>('link')
const link = ref('')
const copyResult = ref('')
const text = computed(() => (shown.value === 'link' ? link.value : (state.test ?? '')))
const download = computed(() => `data:text/javascript;charset=utf-8,${encodeURIComponent(text.value)}`)

const show = (content: 'link' | 'test') => {
  shown.value = content
  copyResult.value = ''
  dialog.value?.showModal()
}

const showLink = () => {
  player.setPlaying(false)
  link.value = `${location.origin}${withBase('/docs/playground.html')}#${formatRun(player.played)}`
  show('link')
}

watch(
  () => state.test,
  (test) => {
    if (test !== undefined) show('test')
  },
)

const copy = async () => {
  try {
    await navigator.clipboard.writeText(text.value)
    copyResult.value = 'Copied.'
  } catch {
    copyResult.value = "Couldn't access the clipboard. Select the text and copy it manually."
  }
}

const nodeCounts = Array.from({ length: limits.maxNodes - limits.minNodes + 1 }, (_, i) => limits.minNodes + i)
/** The size of the next new cluster. Follows the current cluster's size until the visitor picks another. */
const nodeCount = ref(state.run.nodeCount)
watch(
  () => state.run.nodeCount,
  (count) => {
    nodeCount.value = count
  },
)
</script>

<template>
  <div class="row share">
    <button @click="$emit('startOver', nodeCount)">New cluster</button>
    <select v-model="nodeCount" aria-label="Size of the new cluster">
      <option v-for="count in nodeCounts" :key="count" :value="count">{{ count }} nodes</option>
    </select>
    <button @click="showLink">Link to this run</button>
    <button @click="player.writeTest()">Turn it into a test</button>
  </div>
  <dialog ref="dialog" aria-labelledby="share-title">
    <form method="dialog">
      <label id="share-title" for="shared">
        <template v-if="shown === 'link'">This link replays the run so far. Your pipe isn't included.</template>
        <template v-else>This Jest test replays the run so far.</template>
      </label>
      <textarea
        id="shared"
        readonly
        :rows="shown === 'link' ? 4 : 18"
        :wrap="shown === 'link' ? 'soft' : 'off'"
        :value="text"
      />
      <div class="row">
        <button type="button" class="primary" @click="copy">Copy</button>
        <a v-if="shown === 'test'" class="button" :href="download" download="playground.test.cjs">Download</a>
        <button>Close</button>
        <span role="status">{{ copyResult }}</span>
      </div>
    </form>
  </dialog>
</template>

<style scoped>
.share {
  margin-left: auto;
}
dialog {
  width: min(860px, 94vw);
  margin: auto;
  padding: 20px;
  border: 1px solid var(--vp-c-divider);
  border-radius: 12px;
  background: var(--vp-c-bg);
  color: inherit;
}
dialog::backdrop {
  background: rgb(0 0 0 / 50%);
}
form {
  display: grid;
  gap: 12px;
}
</style>
