import { grapevine1 } from './grapevine1.js'
import { ours } from './ours.js'
import type { System, SystemName } from './system.js'

/** The system of that name. */
export const loadSystem = (name: SystemName): System => (name === 'grapevine1' ? grapevine1() : ours(name))
