import * as t from 'io-ts'
import { infiniteMs, type Algorithm } from './algorithm.js'

/** A window that begins with its first hit. */
export interface FixedWindow {
  readonly hits: number
  /** A reported hit from before this time belongs to an earlier window. */
  readonly sinceMs: number
  readonly endsMs: number
}

/** `add` also reads the window, with 0 hits, and takes a hit back, with -1. */
export type FixedCommand = Readonly<t.TypeOf<typeof fixedCommand>>

const fixedCommand = t.union([
  t.type({ kind: t.literal('add'), hits: t.number, windowMs: t.number }),
  t.type({ kind: t.literal('reset'), windowMs: t.number }),
])

const withHits = (window: FixedWindow, hits: number, atMs: number, windowMs: number): FixedWindow => {
  if (atMs < window.sinceMs) return window
  if (atMs < window.endsMs) {
    // A reported hit may be older than the one that has opened the window, and a deploy may have shortened the window.
    const endsMs = Math.min(window.endsMs, atMs + windowMs)
    return { ...window, hits: Math.max(0, window.hits + hits), endsMs }
  }
  if (hits <= 0) return window
  return { hits, sinceMs: Math.max(window.endsMs, atMs - windowMs), endsMs: atMs + windowMs }
}

/** The algorithm of the memory store of `express-rate-limit`. */
export const fixedWindow: Algorithm<FixedWindow, FixedCommand> = {
  factory: 'createRateLimitStore',
  prefix: 'rate-limit',
  empty: { hits: 0, sinceMs: -infiniteMs, endsMs: -infiniteMs },
  isCommand: fixedCommand.is,
  step: (window, command, nowMs) => {
    if (command.kind === 'reset') return { hits: 0, sinceMs: nowMs, endsMs: nowMs }
    return withHits(window, command.hits, nowMs, command.windowMs)
  },
  add: (window, { hits, endsMs }, windowMs, nowMs) =>
    withHits(window, hits, Math.min(endsMs - windowMs, nowMs), windowMs),
  merge: (one, other) => (other.counter.hits > one.counter.hits ? other : one),
  hitsAdded: (command, before) => (command.kind === 'add' ? command.hits : -before.hits),
  isAllowed: ({ hits }, limit) => hits <= limit,
}
