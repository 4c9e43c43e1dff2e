import type { EventEmitter } from 'node:events'
import { createRequire } from 'node:module'
import type { Message } from '../../../../src/integrations/gossiper/legacy/messages.js'

/** What the tests use of npm `grapevine` 1.0.6. */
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

/** The real old package. */
export const { Gossiper: OldGossiper } = createRequire(__filename)('grapevine') as OldPackage

/** A message as the other side gets it. */
export const travelled = <M extends Message | undefined>(message: M): M =>
  message === undefined ? message : (JSON.parse(JSON.stringify(message)) as M)
