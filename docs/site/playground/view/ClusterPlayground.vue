<script setup lang="ts">
import { computed, onMounted, onUnmounted } from 'vue'
import workerUrl from '../../.vitepress/cache/worker.js?url'
import { inSeconds, limits } from '../run/run.js'
import { keepRunInAddress, setFragment } from './address.js'
import Controls from './Controls.vue'
import Diagrams from './Diagrams.vue'
import { data } from './opening.data.js'
import PipeEditor from './PipeEditor.vue'
import { Player } from './player.js'
import Ring from './Ring.vue'
import Share from './Share.vue'
import './playground.css'

const player = new Player(workerUrl, data.frame)
const { state } = player
const scene = computed(() => data.scenes.find(({ id }) => id === state.sceneId))

const openFragment = () => player.open(location.hash.slice(1))

const openScene = (id: string) => {
  setFragment(id)
  openFragment()
}

const startOver = (nodeCount: number) => player.startOver(nodeCount, Math.floor(Math.random() * limits.maxSeed))

let releaseAddress: (() => void) | undefined

onMounted(() => {
  player.setPlaying(!matchMedia('(prefers-reduced-motion: reduce)').matches)
  openFragment()
  player.start()
  releaseAddress = keepRunInAddress(player)
  addEventListener('hashchange', openFragment)
})

onUnmounted(() => {
  removeEventListener('hashchange', openFragment)
  releaseAddress?.()
  player.stop()
})
</script>

<template>
  <section class="playground vp-raw" aria-label="Playground">
    <div class="scenes" role="group" aria-label="Scenes">
      <button
        v-for="{ id, title } in data.scenes"
        :id
        :key="id"
        :aria-pressed="id === state.sceneId"
        @click="openScene(id)"
      >
        {{ title }}
      </button>
    </div>
    <div class="captions">
      <!-- These reserve room for the longest caption, so the buttons don't move between the clicks of a double-click. -->
      <p v-for="{ id, html } in data.scenes" :key="id" class="caption spacer" v-html="html" />
      <p v-if="state.problem" class="problem" role="alert">{{ state.problem }}</p>
      <p v-else-if="scene" class="caption" v-html="scene.html" />
      <p v-else-if="state.isStarting" class="caption">Starting the nodes…</p>
      <p v-else-if="!state.isPlaying" class="caption">Time is stopped. Press Play to see how the nodes react.</p>
      <p v-else class="caption">You're in control. Write values, break nodes and links, and watch the streams react.</p>
    </div>

    <div class="stage">
      <Ring :frame="state.frame" :selected="state.selected" @choose="player.select($event)" />
      <Diagrams :frame="state.frame" :piped="state.output.marbles" />
      <Controls :situation="player.situation" :node="state.selected" @command="player.perform($event)" />
      <PipeEditor :code="state.code" :problem="state.output.problem" @change="player.setCode($event)" />
    </div>

    <div class="bar">
      <button class="primary" @click="player.setPlaying(!state.isPlaying)">
        {{ state.isPlaying ? 'Stop time' : 'Play' }}
      </button>
      <button @click="player.replay()">Replay</button>
      <span class="clock" role="timer">{{ inSeconds(state.frame.nowMs) }}</span>
      <label class="slider">
        Speed
        <input
          type="range"
          min="-2"
          max="3"
          :value="Math.log2(state.speed)"
          :aria-valuetext="`${state.speed} times`"
          @input="player.setSpeed(2 ** ($event.target as HTMLInputElement).valueAsNumber)"
        />
        <span aria-hidden="true">{{ state.speed }}×</span>
      </label>
      <Share :player @start-over="startOver" />
    </div>
  </section>
</template>
