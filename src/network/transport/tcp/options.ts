import { randomInt } from 'node:crypto'
import type { Random } from '../../../core/lib/random.js'
import type { Overrides } from '../../../lib/options.js'
import { lookUp, type Lookup } from '../lookup.js'
import { completeOptions, longestTimerMs } from '../options.js'

/** The options of the TCP transport. Defaults are in {@link nssocketDefaults}. */
export interface NssocketTransportOptions {
  /** The timeout for resolving a name, and again for connecting to its addresses. Raise it for slow links. */
  readonly connectTimeoutMs: number
  /**
   * How long a connection that this node opened waits for data before it closes. The eight connections used last stay open longer, unless
   * a message on them was left unanswered for this time. Longer saves handshakes; shorter notices sooner that the other machine vanished.
   */
  readonly idleTimeoutMs: number
  /** The same for a connection that a peer opened. The peer should close it first, because it knows whether it is about to send. */
  readonly inboundIdleTimeoutMs: number
  /**
   * How long a message may take from its first byte to its last. A new inbound connection has the same time for its first
   * message. Raise it for slow links.
   */
  readonly stallTimeoutMs: number
  /** How long a closing connection may take to send its queued messages. */
  readonly lingerMs: number
  /** How long `close` waits for queued messages by default. */
  readonly flushMs: number
  /**
   * How many connections that peers opened may exist at once; further ones are refused. One host gets at most half of them. Each may hold
   * one unfinished message and `maxQueuedBytes` of answers.
   */
  readonly maxInboundConnections: number
  /**
   * How many outbound connections may exist at once. At the limit the least recently used one closes. If all are busy, the
   * message is lost.
   */
  readonly maxOutboundConnections: number
  /**
   * How many bytes may wait on an established connection. Beyond that, messages are lost and the peer is dropped. Keep it at several
   * times `maxMessageBytes`.
   */
  readonly maxQueuedBytes: number
  /** Resolves a host name for each new connection. The default is the system's resolver. */
  readonly lookup: Lookup
  /** Picks among a name's addresses. */
  readonly random: Random
}

const sixBytes = 2 ** 48 - 1

/** The defaults of {@link NssocketTransportOptions}. */
export const nssocketDefaults: NssocketTransportOptions = {
  connectTimeoutMs: 2_000,
  idleTimeoutMs: 6_000,
  inboundIdleTimeoutMs: 120_000,
  stallTimeoutMs: 10_000,
  lingerMs: 1_000,
  flushMs: 500,
  maxInboundConnections: 256,
  maxOutboundConnections: 256,
  maxQueuedBytes: 1_048_576,
  lookup: lookUp,
  random: () => randomInt(sixBytes) / sixBytes,
}

/** Merges `given` into the defaults. Throws a `ConfigError` for an invalid option. */
export const completeNssocketOptions = (given: Overrides<NssocketTransportOptions>): NssocketTransportOptions =>
  completeOptions('nssocketTransport', nssocketDefaults, given, (option) => ({
    min: option === 'flushMs' ? 0 : 1,
    max: longestTimerMs,
  }))
