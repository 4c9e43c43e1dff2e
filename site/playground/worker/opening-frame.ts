import { until } from '../run/run.js'
import { opening, scenes } from '../run/scenes.js'
import { Simulation } from './simulation.js'

const run = until(scenes[opening.sceneId], opening.atMs)
const simulation = new Simulation(run)
simulation.play(run)

export const frame = simulation.frame(run.watched)
