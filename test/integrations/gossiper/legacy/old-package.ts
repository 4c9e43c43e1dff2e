import type { EventEmitter } from 'node:events'
import { createRequire } from 'node:module'
import type { Message } from '../../../../src/integrations/gossiper/legacy/messages.js'

/** The subset of npm `grapevine` 1.0.6's API that the tests use. */
export interface OldGossiper extends EventEmitter {
  readonly my_state: { beatHeart(): void }
  start(callback?: () => void): void
  stop(callback: () => void): void
  setLocalState(key: string, value: unknown, expiresAt?: number): void
  peerValue(peer: string, key: string): unknown
  peerKeys(peer: string): string[]
  allPeers(): string[]
  livePeers(): string[]
  requestMessage(): Message
  handleMessage(message: Message): Message | undefined
}

interface OldPackage {
  readonly Gossiper: new (options: { port: number; seeds?: readonly string[] }) => OldGossiper
}

/** The real `Gossiper` class from npm `grapevine`. */
export const { Gossiper: OldGossiper } = createRequire(__filename)('grapevine') as OldPackage

/** Round-trips a message through JSON, returning it as the receiver would see it. */
export const travelled = <M extends Message | undefined>(message: M): M =>
  message === undefined ? message : (JSON.parse(JSON.stringify(message)) as M)
