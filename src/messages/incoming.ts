import type { Subscription } from 'rxjs'
import { admissionFault } from '../api/security/admission.js'
import type { PeerName } from '../index.js'
import { batchBytes, batchOf, envelopesIn } from './batch.js'
import type { Caller, Connection, ConnectionEvents } from './connections.js'
import type { Context } from './context.js'
import { type Endpoint, readEndpoint } from './directory.js'
import { type Content, encode, type Envelope, version } from './envelope.js'
import { Records, refusalOf } from './records.js'

/** What a peer said in its hello. */
export interface Sender {
  readonly peer: PeerName
  readonly endpoint: Endpoint
  readonly connection: number
}

/** What an incoming connection tells its owner. */
export interface IncomingEvents {
  /** Throws to refuse the connection. */
  readonly introduced: (sender: Sender) => void
  readonly received: (peer: PeerName, content: Content) => void
  readonly closed: () => void
}

/** A connection ends if gossip has not listed its sender for this long: it is a stranger, or its machine is gone. */
const strangerTimeoutMs = 10_000
/** One confirmation covers the messages of this time, or a full batch. */
const confirmAfterMs = 50

/** A connection over which one peer sends. */
export class Incoming implements ConnectionEvents {
  readonly #records: Records
  #sender: Sender | undefined
  #unconfirmed = { messages: 0, bytes: 0 }
  #confirmTimer: Subscription | undefined
  #strangerTimer: Subscription | undefined
  #isOpen = true

  constructor(
    private readonly connection: Connection,
    private readonly caller: Caller,
    private readonly context: Context,
    private readonly events: IncomingEvents,
  ) {
    this.#records = new Records(context.keyring)
    this.checkDirectory()
  }

  get run(): string | undefined {
    return this.#sender?.endpoint.run
  }

  readonly received = (bytes: Buffer): void => {
    try {
      if (this.#isOpen) this.#records.read(bytes, this.#take)
    } catch (cause) {
      this.close((cause as Error).message)
    }
  }

  readonly closed = (): void => {
    this.#isOpen = false
    this.#confirmTimer?.unsubscribe()
    this.#strangerTimer?.unsubscribe()
    this.events.closed()
    if (this.#sender !== undefined) this.context.directory.removeCaller(this.#sender.peer, this.#sender.endpoint)
  }

  /** Confirms what has arrived, and tells the sender why nothing more will. */
  close(why: string): void {
    if (!this.#isOpen) return
    this.#confirm()
    this.connection.write(refusalOf(why))
    this.connection.close()
    this.closed()
  }

  checkDirectory(): void {
    const { directory, scheduler } = this.context
    if (this.#sender !== undefined && directory.published.get(this.#sender.peer)?.run === this.run) {
      this.#strangerTimer?.unsubscribe()
      this.#strangerTimer = undefined
    } else {
      this.#strangerTimer ??= scheduler.schedule(() => this.close('the sender is no live peer'), strangerTimeoutMs)
    }
  }

  readonly #take = (batch: Buffer): void => {
    if (!this.#isOpen) return
    if (this.#sender === undefined) return this.#introduce(envelopesIn(batch)[0])
    const { peer, endpoint } = this.#sender
    const { directory } = this.context
    this.#admit(peer)
    // A peer that is wrongly considered failed still gets its answers.
    if (directory.find(peer) === undefined) directory.addCaller(peer, endpoint)
    this.#deliver(peer, batch)
  }

  #deliver(peer: PeerName, batch: Buffer): void {
    for (const envelope of envelopesIn(batch)) {
      if (envelope[0] === 'hello' || envelope[0] === 'confirm') throw new Error(`an unexpected ${envelope[0]}`)
      this.#unconfirmed.messages += 1
      this.events.received(peer, envelope)
      if (!this.#isOpen) return // a subscriber has closed the node
    }
    this.#unconfirmed.bytes += batch.length
    if (this.#unconfirmed.bytes >= batchBytes) this.#confirm()
    else this.#confirmTimer ??= this.context.scheduler.schedule(() => this.#confirm(), confirmAfterMs)
  }

  #introduce(hello: Envelope | undefined): void {
    if (hello?.[0] !== 'hello') throw new Error('a connection must begin with a hello')
    const [, theirVersion, peer, from, to, connection] = hello
    const endpoint = readEndpoint(from)
    if (theirVersion !== version || endpoint === undefined) throw new Error('a hello that this version does not know')
    if (to !== this.context.run) throw new Error('another process has this port now')
    this.#admit(peer)
    const sender = { peer, endpoint, connection }
    this.events.introduced(sender)
    this.#sender = sender
    this.#records.allowMessages(this.context.maxMessageBytes)
    this.context.directory.addCaller(peer, endpoint)
  }

  #admit(peer: PeerName): void {
    const { address, certificate } = this.caller
    const fault = certificate?.fault ?? admissionFault(peer, address, certificate?.names, this.context.admit)?.detail
    if (fault !== undefined) throw new Error(fault)
  }

  #confirm(): void {
    const { messages } = this.#unconfirmed
    this.#unconfirmed = { messages: 0, bytes: 0 }
    this.#confirmTimer?.unsubscribe()
    this.#confirmTimer = undefined
    if (this.#sender === undefined || messages === 0) return
    const { endpoint, connection } = this.#sender
    this.connection.write(this.#records.wrap(batchOf([encode(['confirm', endpoint.run, connection, messages])])))
  }
}
