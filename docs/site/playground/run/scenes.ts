import { parseRun } from './link.js'
import type { Run } from './run.js'

const scene = (endMs: number, watched: string, actions: string, cluster = 'nodes=5'): Run =>
  parseRun(`seed=1&${cluster}&end=${endMs}&do=${actions.trim().split(/\s+/).join(',')}&watch=${watched}`)

/** The preset runs, keyed by the anchor of the heading that describes each one in docs/playground.md. */
export const scenes = {
  'a-write-spreads': scene(
    14_000,
    'cem',
    '0-latency-300 1000-write-ada 3000-write-eve 5000-cut-ada-cem 6000-write-ada 10000-write-ada',
  ),
  'a-crash-a-pause-and-a-leave': scene(
    19_000,
    'ada',
    `500-write-bob 1500-write-dan 3000-crash-bob 6000-write-eve 7000-pause-cem 10000-resume-cem
     12000-write-cem 14000-leave-dan 17000-write-eve`,
  ),
  'a-partition-heals': scene(19_000, 'ada', '500-write-eve 2000-split-2 4000-write-bob 5000-write-dan 12000-heal'),
  'a-deploy-loses-nothing': scene(
    19_000,
    'ada',
    `1000-drain-bob 2000-write-bob 2000-leave-bob 4000-restart-bob
     7000-drain-cem 8000-write-cem 8000-leave-cem 10000-restart-cem
     13000-drain-dan 14000-write-dan 14000-leave-dan 16000-restart-dan`,
  ),
  'a-job-survives-a-crash': scene(14_000, 'ada', '6500-crash-eve', 'nodes=5&job'),
} satisfies Record<string, Run>

export type SceneId = keyof typeof scenes

export const isSceneId = (text: string): text is SceneId => Object.hasOwn(scenes, text)

/** The scene and time that the page opens at. This frame is rendered at build time, so it shows without JavaScript. */
export const opening: { readonly sceneId: SceneId; readonly atMs: number } = {
  sceneId: 'a-crash-a-pause-and-a-leave',
  atMs: 2200,
}
