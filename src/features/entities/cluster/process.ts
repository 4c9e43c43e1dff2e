import * as t from 'io-ts'
import type { PeerName } from '../../../gossip/index.js'
import { randomId } from '../../../lib/random.js'

/**
 * One run of a node, as a random id and the node's name: `9f2c41d07be3 web-1:7000`. A node that restarts under the same
 * name is a new process, because it has lost its memory.
 */
export type Process = string
export const Process = t.string

export const newProcess = (name: PeerName): Process => `${randomId(6)} ${name}`

export const nameOf = (process: Process): PeerName => process.slice(process.indexOf(' ') + 1)
