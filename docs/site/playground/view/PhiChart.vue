<script setup lang="ts">
import { computed } from 'vue'
import { type Frame, type PhiLine, windowMs } from '../run/frame.js'

const { frame } = defineProps<{ frame: Frame }>()

/** Samples at least this far apart aren't joined, so a peer's line has a gap while the peer isn't alive. */
const maxGapMs = 600
const sharedLabelMs = 2000

const topPhi = computed(() => 2 * frame.suspectPhi)
const yOf = (phi: number) => 98 - (96 * Math.min(phi, topPhi.value)) / topPhi.value

const pathOf = ({ samples }: PhiLine) =>
  samples
    .map(({ atMs, phi }, index) => {
      const isJoined = atMs - (samples[index - 1]?.atMs ?? -Infinity) < maxGapMs
      return `${isJoined ? 'L' : 'M'}${((100 * (atMs - frame.fromMs)) / windowMs).toFixed(2)},${yOf(phi).toFixed(1)}`
    })
    .join('')

/** The peers whose phi has crossed the threshold, ordered by when it first did. */
const suspects = computed(() =>
  frame.phi
    .flatMap(({ peer, samples }) => {
      const crossing = samples.find(({ phi }) => phi >= frame.suspectPhi)
      return crossing === undefined ? [] : { peer, atMs: crossing.atMs }
    })
    .sort((one, other) => one.atMs - other.atMs),
)

/** The chart's labels. Peers that cross the threshold at about the same time, as in a partition, share one. */
const labels = computed(() => {
  const groups: { atMs: number; peers: string[] }[] = []
  for (const { peer, atMs } of suspects.value) {
    const last = groups.at(-1)
    if (last !== undefined && atMs - last.atMs < sharedLabelMs) last.peers.push(peer)
    else groups.push({ atMs, peers: [peer] })
  }
  return groups.map(({ atMs, peers }) => ({
    text: peers.length > 2 ? `${peers.length} peers` : peers.join(', '),
    left: `${(100 * (atMs - frame.fromMs)) / windowMs}%`,
  }))
})

const isSuspect = ({ peer }: PhiLine) => suspects.value.some((suspect) => suspect.peer === peer)

const description = computed(() => {
  const names = suspects.value.map(({ peer }) => peer).join(', ') || 'no peer'
  return `Phi per peer. It has crossed the threshold of ${frame.suspectPhi} for ${names}.`
})
</script>

<template>
  <div class="chart" role="img" :aria-label="description">
    <svg viewBox="0 0 100 100" preserveAspectRatio="none">
      <path class="threshold" :d="`M0,${yOf(frame.suspectPhi)}H100`" />
      <path v-for="line in frame.phi" :key="line.peer" :class="{ suspect: isSuspect(line) }" :d="pathOf(line)" />
    </svg>
    <span class="limit">suspected above {{ frame.suspectPhi }}</span>
    <span
      v-for="({ text, left }, index) in labels"
      :key="index"
      class="name"
      :style="{ left, top: `${(index % 3) * 11}px` }"
    >
      {{ text }}
    </span>
  </div>
</template>

<style scoped>
.chart {
  position: relative;
  height: 76px;
  border-bottom: 1px solid var(--vp-c-divider);
}
svg {
  width: 100%;
  height: 100%;
}
path {
  fill: none;
  stroke: var(--vp-c-text-3);
  stroke-width: 1.2;
  vector-effect: non-scaling-stroke;
}
path.suspect {
  stroke: var(--bad);
  stroke-width: 1.8;
}
.threshold {
  stroke: var(--warning);
  stroke-dasharray: 4 4;
}
span {
  position: absolute;
  font-size: 11px;
  line-height: 1;
}
.limit {
  right: 0;
  bottom: calc(50% + 3px);
  color: var(--vp-c-text-2);
}
.name {
  color: var(--bad);
  white-space: nowrap;
  translate: calc(-100% - 5px);
}
</style>
