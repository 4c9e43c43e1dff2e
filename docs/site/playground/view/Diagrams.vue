<script setup lang="ts">
import { computed } from 'vue'
import { type Frame, type Marble, windowMs } from '../run/frame.js'
import { inSeconds, symbols } from '../run/run.js'
import { isDown } from '../run/situation.js'
import PhiChart from './PhiChart.vue'

const { frame, piped } = defineProps<{ frame: Frame; piped: readonly Marble[] }>()

const rows = computed(() => [
  { title: 'actions', marbles: frame.actions },
  ...(frame.job === undefined ? [] : [{ title: 'job', marbles: frame.job }]),
  { title: 'updates$', marbles: frame.updates },
  { title: 'peers$', marbles: frame.peers },
  { title: 'failures$', marbles: frame.failures },
  { title: 'your pipe', marbles: piped },
])

const events = computed(() =>
  rows.value
    .flatMap(({ title, marbles }) => marbles.map((marble) => ({ title, ...marble })))
    .sort((one, other) => one.atMs - other.atMs),
)

const leftOf = (atMs: number) => `${(100 * (atMs - frame.fromMs)) / windowMs}%`

/** Positions a marble, fanning out nearly simultaneous ones as far as the track allows. */
const styleOf = ({ atMs }: Marble, index: number, marbles: readonly Marble[]) => {
  const coveredCount = marbles.slice(0, index).filter((earlier) => atMs - earlier.atMs < 300).length
  return { left: `min(${leftOf(atMs)} + ${Math.min(coveredCount, 3) * 9}px, 100%)` }
}

/**
 * Positions a caption below its marble. Shifting it left by the same percentage of its own width keeps it inside the
 * track.
 */
const captionStyleOf = ({ atMs }: Marble) => ({ left: leftOf(atMs), translate: `-${leftOf(atMs)}` })
</script>

<template>
  <div class="diagrams">
    <p class="heading">
      <b>{{ frame.watched }}</b>'s streams{{ isDown(frame.situation, frame.watched) ? ' have ended' : '' }}. Click
      another node to select it.
    </p>
    <div v-for="{ title, marbles } in rows" :key="title" class="stream" :data-stream="title">
      <code>{{ title }}</code>
      <div class="track" aria-hidden="true">
        <span class="past" :style="{ width: leftOf(frame.nowMs) }" />
        <span
          v-for="(marble, index) in marbles"
          :key="index"
          class="marble"
          :class="marble.tone"
          :style="styleOf(marble, index, marbles)"
          :title="`${inSeconds(marble.atMs)}: ${marble.text}`"
          >{{ marble.label }}</span
        >
      </div>
      <div class="latest">
        <span v-for="marble in marbles.slice(-1)" :key="marble.atMs" :style="captionStyleOf(marble)">{{
          marble.text
        }}</span>
      </div>
    </div>
    <div class="stream">
      <code>phi$</code>
      <PhiChart :frame />
    </div>
    <p class="legend" aria-hidden="true">
      <span>Actions:</span>
      <span v-for="(symbol, kind) in symbols" :key="kind"
        ><b>{{ symbol }}</b> {{ kind }}</span
      >
    </p>
    <details>
      <summary>Show these events as a list</summary>
      <ol tabindex="0" aria-label="Events">
        <li v-for="({ atMs, title, text }, index) in events" :key="index">
          {{ inSeconds(atMs) }} <code>{{ title }}</code> {{ text }}
        </li>
      </ol>
    </details>
  </div>
</template>

<style scoped>
.heading {
  padding-bottom: 10px;
  color: var(--vp-c-text-2);
}
.stream {
  display: grid;
  grid-template-columns: 76px minmax(0, 1fr);
  align-items: center;
  padding-right: 12px;
}
code {
  font-size: 12px;
}
.track {
  position: relative;
  height: 26px;
  background: linear-gradient(var(--vp-c-divider) 0 0) center / 100% 2px no-repeat;
}
.past {
  position: absolute;
  top: 12px;
  height: 2px;
  background: var(--vp-c-text-3);
}
.marble {
  position: absolute;
  top: 1px;
  width: 24px;
  height: 24px;
  border: 1px solid var(--vp-c-bg);
  border-radius: 50%;
  background: var(--vp-c-text-2);
  color: var(--vp-c-bg);
  font-size: 12px;
  font-weight: 700;
  line-height: 22px;
  text-align: center;
  translate: -50%;
}
.marble.value {
  background: var(--value);
}
.marble.good {
  background: var(--good);
}
.marble.bad {
  background: var(--bad);
}
.latest {
  grid-column: 2;
  height: 20px;
}
.latest span {
  position: relative;
  display: block;
  width: fit-content;
  max-width: 100%;
  overflow: hidden;
  color: var(--vp-c-text-2);
  font-size: 12px;
  line-height: 16px;
  text-overflow: ellipsis;
  white-space: nowrap;
}
.legend {
  display: flex;
  flex-wrap: wrap;
  gap: 0 12px;
  padding-top: 6px;
  color: var(--vp-c-text-2);
  font-size: 12px;
}
summary {
  padding: 4px 0;
  color: var(--vp-c-text-2);
  cursor: pointer;
}
ol {
  max-height: 160px;
  overflow-y: auto;
  font-variant-numeric: tabular-nums;
}
</style>
