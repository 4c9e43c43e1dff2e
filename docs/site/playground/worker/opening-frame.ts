import type { Frame } from '../run/frame.js'
import { until } from '../run/run.js'
import { opening, scenes } from '../run/scenes.js'
import { Simulation } from './simulation.js'

export const openingFrame = async (): Promise<Frame> => {
  const run = until(scenes[opening.sceneId], opening.atMs)
  const simulation = await Simulation.start(run)
  await simulation.play(run)
  return simulation.frame(run.watched)
}
