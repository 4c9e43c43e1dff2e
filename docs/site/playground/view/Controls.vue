<script setup lang="ts">
import { computed, ref } from 'vue'
import { type Command, limits, type NodeCommand } from '../run/run.js'
import { isPossible, type Situation } from '../run/situation.js'
import Slider from './Slider.vue'

const { situation, node } = defineProps<{ situation: Situation; node: string }>()
const emit = defineEmits<{ command: [command: Command] }>()

const names = computed(() => Object.keys(situation.states))

const chosenOther = ref('ada')
const others = computed(() => names.value.filter((name) => name !== node))
const other = computed(() => others.value.find((name) => name === chosenOther.value) ?? others.value[0] ?? '')

const nodeCommands = computed(() => {
  const isPaused = situation.states[node] === 'paused'
  const kinds: NodeCommand[] = ['write', 'crash', isPaused ? 'resume' : 'pause', 'drain', 'leave', 'restart']
  return kinds.map((kind) => ({ kind, node }))
})

/** Returns a command button's attributes. Uses `aria-disabled` because a `disabled` button loses keyboard focus. */
const buttonFor = (command: Command) => ({
  'aria-disabled': !isPossible(situation, command),
  onClick: ({ detail }: MouseEvent) => {
    // Pause and resume share a button, so the second click of a double-click would undo the first.
    const isToggle = command.kind === 'pause' || command.kind === 'resume'
    if (!isToggle || detail <= 1) emit('command', command)
  },
})

const textOf = (event: Event) => (event.target as HTMLInputElement).value
</script>

<template>
  <div class="controls">
    <div class="row" role="group" aria-label="Act on the selected node">
      <b>{{ node }}</b>
      <button v-for="(command, index) in nodeCommands" :key="index" v-bind="buttonFor(command)">
        {{ command.kind }}
      </button>
    </div>
    <div class="row" role="group" aria-label="Act on the network">
      <button v-bind="buttonFor({ kind: 'cut', node, other })">cut {{ node }} from</button>
      <select aria-label="Other end of the link" :value="other" @change="chosenOther = textOf($event)">
        <option v-for="name in others" :key="name">{{ name }}</option>
      </select>
      <button v-bind="buttonFor({ kind: 'split', size: Math.floor(names.length / 2) })">split</button>
      <button v-bind="buttonFor({ kind: 'heal' })">heal</button>
    </div>
    <Slider
      label="Loss"
      unit="%"
      :max="limits.maxLossPercent"
      :step="5"
      :value="situation.lossPercent"
      @change="emit('command', { kind: 'loss', percent: $event })"
    />
    <Slider
      label="Latency"
      unit="ms"
      :max="limits.maxLatencyMs"
      :step="10"
      :value="situation.latencyMs"
      @change="emit('command', { kind: 'latency', ms: $event })"
    />
  </div>
</template>

<style scoped>
.controls {
  display: grid;
  gap: 8px;
  align-content: start;
}
</style>
