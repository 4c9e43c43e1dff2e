import type { Subscription } from 'rxjs'
import type { PeerName } from '../index.js'
import { batchesOf, batchOf, envelopesIn } from './batch.js'
import type { Connection } from './connections.js'
import type { Context } from './context.js'
import { type Endpoint, isSameEndpoint } from './directory.js'
import { encode, type Encoded, version } from './envelope.js'
import { Records } from './records.js'
import type { LostMessage } from './types.js'

/** What the sender keeps of a message until the peer confirms it. */
export interface Receipt {
  readonly topic: string
  readonly bytes: number
}

/** Why messages were lost. */
export type Cause = Pick<LostMessage, 'reason' | 'detail'>

/** Timeouts count ticks, so a pause of this process counts as one tick at most. */
const tickMs = 1000
/** Gossip spreads the endpoint of a new peer well within this time. */
const endpointTimeoutMs = 3000
/** TCP alone would retransmit for a quarter of an hour, and gossip keeps a peer alive that only this node cannot reach. */
const confirmTimeoutMs = 10_000

/** The queue for one peer, and its connection. Both end together, and the next message starts new ones. */
export class Outgoing {
  readonly #records: Records
  readonly #unconfirmed: Receipt[] = []
  #unconfirmedBytes = 0
  #unwritten: Encoded[] = []
  #link: { readonly endpoint: Endpoint; readonly connection: Connection } | undefined
  #timer: Subscription | undefined
  #waitedMs = 0
  #isConnected = false
  #hasEnded = false

  constructor(
    private readonly peer: PeerName,
    /** The port of this node, and the number of this connection. */
    private readonly own: { readonly port: number; readonly connection: number },
    private readonly context: Context,
    private readonly ended: (lost: readonly Receipt[], cause: Cause) => void,
  ) {
    this.#records = new Records(context.keyring)
  }

  get queuedBytes(): number {
    return this.#unconfirmedBytes
  }

  add(envelope: Encoded, receipt: Receipt): void {
    this.#unwritten.push(envelope)
    this.#unconfirmed.push(receipt)
    this.#unconfirmedBytes += receipt.bytes
    this.#timer ??= this.context.scheduler.schedule(this.#tick, tickMs)
  }

  /** Writes what was added. Nothing is encrypted before the connection is established, because the keys may change until then. */
  flush(toBatches: (envelopes: readonly Encoded[]) => readonly Buffer[]): void {
    if (this.#unwritten.length === 0) return
    if (this.#link === undefined) return this.#connect()
    if (!this.#isConnected) return
    for (const batch of toBatches(this.#unwritten)) this.#link.connection.write(this.#records.wrap(batch))
    this.#unwritten = []
  }

  checkDirectory(): void {
    const { directory } = this.context
    const endpoint = this.#link?.endpoint
    const isGone = endpoint ? !isSameEndpoint(endpoint, directory.find(this.peer)) : directory.isGone(this.peer)
    if (isGone) this.end('gone', 'it has left, failed or restarted')
  }

  /** Gives up all messages that the peer has not confirmed. */
  end(reason: Cause['reason'], detail: string): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#timer?.unsubscribe()
    this.#link?.connection.close()
    this.ended(this.#unconfirmed.splice(0), { reason, detail })
  }

  /** Does nothing while the endpoint of the peer is unknown. */
  #connect(): void {
    const { connections, directory, gossip, name, run } = this.context
    const endpoint = directory.find(this.peer)
    if (endpoint === undefined) return
    const from: Endpoint = { host: gossip.address.host, port: this.own.port, run }
    const hello = encode(['hello', version, name, from, endpoint.run, this.own.connection])
    const connection = connections.connect(this.peer, endpoint, {
      connected: () => {
        this.#isConnected = true
        connection.write(this.#records.wrap(batchOf([hello])))
        this.flush(batchesOf)
      },
      received: (bytes) => this.#read(bytes),
      closed: (detail) => this.end('disconnected', detail),
    })
    this.#link = { endpoint, connection }
  }

  #read(bytes: Buffer): void {
    try {
      this.#records.read(bytes, (batch) => this.#takeConfirmation(batch))
    } catch (cause) {
      this.end('disconnected', (cause as Error).message)
    }
  }

  #takeConfirmation(batch: Buffer): void {
    for (const [kind, run, connection, messages] of envelopesIn(batch)) {
      if (kind !== 'confirm' || run !== this.context.run || connection !== this.own.connection) {
        throw new Error('its reply is no confirmation for this connection')
      }
      for (const { bytes } of this.#unconfirmed.splice(0, messages)) this.#unconfirmedBytes -= bytes
      this.#waitedMs = 0
    }
  }

  readonly #tick = (): void => {
    this.#timer = undefined
    if (this.#unconfirmed.length === 0) return
    this.#waitedMs += tickMs
    if (this.#link === undefined && this.#waitedMs >= endpointTimeoutMs) {
      this.end('gone', 'no live peer of this name takes messages')
    } else if (this.#waitedMs >= confirmTimeoutMs) {
      this.end('disconnected', `it has confirmed nothing for ${confirmTimeoutMs} ms; is its port for messages open?`)
    } else {
      this.#timer = this.context.scheduler.schedule(this.#tick, tickMs)
    }
  }
}
