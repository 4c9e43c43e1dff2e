<script setup lang="ts">
import { computed } from 'vue'
import type { Frame, NodePicture, Packet } from '../run/frame.js'
import { isCut } from '../run/situation.js'

const { frame } = defineProps<{ frame: Frame; selected: string }>()
defineEmits<{ choose: [name: string] }>()

const names = computed(() => frame.nodes.map(({ name }) => name))

/** Returns a node's position on the ring, as percentages of the diagram's width and height. */
const placeOf = (name: string) => {
  const angle = (2 * Math.PI * names.value.indexOf(name)) / names.value.length
  return { x: 50 + 38 * Math.sin(angle), y: 52 - 38 * Math.cos(angle) }
}

const links = computed(() =>
  names.value.flatMap((one, i) =>
    names.value.slice(0, i).map((other, j) => ({
      from: placeOf(one),
      to: placeOf(other),
      isBroken: isCut(frame.situation, one, other) || (j < frame.situation.splitSize && i >= frame.situation.splitSize),
    })),
  ),
)

const dotOf = ({ from, to, sentMs, travelMs, hasValues, isStopped }: Packet) => {
  const progress = ((frame.nowMs - sentMs) / travelMs) * (isStopped ? 0.5 : 1)
  const start = placeOf(from)
  const end = placeOf(to)
  return {
    cx: start.x + (end.x - start.x) * progress,
    cy: start.y + (end.y - start.y) * progress,
    r: hasValues ? 1.7 : 0.9,
    class: ['packet', { 'has-values': hasValues }],
  }
}

const stateOf = ({ name }: NodePicture) => frame.situation.states[name]
const styleOf = ({ name }: NodePicture) => ({ left: `${placeOf(name).x}%`, top: `${placeOf(name).y}%` })
</script>

<template>
  <div class="ring" :class="{ crowded: names.length > 7 }" role="group" aria-label="Nodes">
    <svg viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
      <line
        v-for="({ from, to, isBroken }, index) in links"
        :key="index"
        :x1="from.x"
        :y1="from.y"
        :x2="to.x"
        :y2="to.y"
        :class="{ broken: isBroken }"
      />
      <circle v-for="(packet, index) in frame.packets" :key="index" v-bind="dotOf(packet)" />
    </svg>
    <button
      v-for="node in frame.nodes"
      :key="node.name"
      class="node"
      :class="stateOf(node)"
      :style="styleOf(node)"
      :aria-pressed="node.name === selected"
      @click="$emit('choose', node.name)"
    >
      <b>{{ node.name }}</b>
      <small v-if="stateOf(node) !== 'running'">{{ stateOf(node) }}</small>
      <span v-if="node.newest > 0" class="newest" :class="{ behind: node.newest < frame.situation.writeCount }">
        <span class="visually-hidden">holds the value</span> {{ node.newest }}
      </span>
      <span v-if="node.seenAs" class="seen-as" :class="node.seenAs">
        <span class="visually-hidden">{{ frame.watched }} sees it as</span> {{ node.seenAs }}
      </span>
      <span v-else-if="node.name === frame.watched && node.name !== selected" class="seen-as watching">watching</span>
    </button>
  </div>
</template>

<style scoped>
.ring {
  position: relative;
  width: 100%;
  max-width: 360px;
  aspect-ratio: 1;
  margin: 0 auto;
}
/* Make a crowded ring taller on phones, or each node's label would overlap its neighbor. */
@media (max-width: 439px) {
  .ring.crowded {
    aspect-ratio: 2 / 3;
  }
}
svg {
  position: absolute;
  width: 100%;
  height: 100%;
}
line {
  stroke: var(--vp-c-divider);
  stroke-width: 0.35;
}
line.broken {
  stroke: var(--bad);
  stroke-dasharray: 1 1.6;
}
.packet {
  fill: var(--vp-c-text-3);
}
.packet.has-values {
  fill: var(--value);
}
.ring .node {
  position: absolute;
  display: grid;
  place-content: center;
  width: 62px;
  height: 62px;
  padding: 0;
  border: 2px solid var(--good);
  border-radius: 50%;
  font-size: 15px;
  line-height: 1.15;
  translate: -50% -50%;
}
.crowded .node {
  width: 50px;
  height: 50px;
  font-size: 13px;
}
.ring .node[aria-pressed='true'] {
  background: var(--vp-c-bg);
  color: inherit;
  box-shadow:
    0 0 0 3px var(--vp-c-bg),
    0 0 0 6px var(--value);
}
.ring .node:is(.paused, .draining) {
  border-color: var(--warning);
}
.ring .node.crashed {
  border: 2px dashed var(--bad);
}
.ring .node.left {
  border: 2px dashed var(--vp-c-text-3);
}
small {
  font-size: 10px;
}
.newest {
  position: absolute;
  top: -8px;
  right: -8px;
  min-width: 22px;
  border-radius: 11px;
  background: var(--value);
  color: var(--vp-c-bg);
  font-size: 12px;
  font-weight: 700;
  line-height: 22px;
}
.newest.behind {
  background: var(--vp-c-text-2);
}
.seen-as {
  position: absolute;
  top: calc(100% + 3px);
  left: 50%;
  padding: 0 4px;
  border-radius: 4px;
  background: var(--vp-c-bg);
  color: var(--vp-c-text-2);
  font-size: 11px;
  translate: -50%;
}
.seen-as.watching {
  color: var(--value);
  font-weight: 700;
}
.seen-as.failed {
  color: var(--bad);
  font-weight: 700;
}
</style>
