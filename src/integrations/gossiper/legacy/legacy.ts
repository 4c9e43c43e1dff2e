import { connect, type Socket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { merge, Subject } from 'rxjs'
import { type Address, type Json, type Transport } from '../../../index.js'
import type { TransportProblem } from '../../../protocol/index.js'
import { formatAddress, parseAddress } from '../../../core/lib/address.js'
import { systemRandom } from '../../../lib/random.js'
import { gossiperTransport } from '../options.js'
import type { Peers } from '../peers.js'
import { exchange } from './exchange.js'
import { SharedPort } from './shared-port.js'
import { encode, MalformedError } from './messages.js'
import { LegacyNode } from './node.js'

/** Old nodes gossip, and raise their heartbeats, once a second. */
const tickMs = 1_000

/** For so long at most the start waits until the seeds have told which protocols they speak. */
const firstExchangesMs = 1_000

const loopback = { host: '127.0.0.1', port: 0 }

/**
 * Both protocols on one port. The transport carries the new protocol, and only to processes that are known to speak it. The old
 * protocol is spoken with all others.
 */
export class Legacy {
  readonly #node: LegacyNode
  readonly #port = new SharedPort((socket) => this.#accept(socket))
  readonly #inner = gossiperTransport()
  readonly #problems = new Subject<TransportProblem>()
  #timer: NodeJS.Timeout | undefined
  #isOn = true

  /**
   * @param name `host:port` of this process.
   * @param inherit Called with each value that is taken over from an old process of that name.
   */
  constructor(
    name: string,
    private readonly seeds: readonly string[],
    private readonly peers: Peers,
    inherit: (key: string, value: Json, expiresAt: number | undefined) => void,
  ) {
    this.#node = new LegacyNode(name, seeds, Date.now(), peers, inherit)
  }

  /** For `createGossip`. Starts and closes the old protocol along with the new one. */
  readonly transport: Transport = {
    listen: async (codec, bind) => {
      await this.#port.listen(bind, await this.#inner.listen(codec, loopback))
      this.#timer = setInterval(() => this.#tick(), tickMs)
      await Promise.race([
        Promise.all(this.seeds.map((seed) => this.#introduceTo(seed))),
        delay(firstExchangesMs, undefined, { ref: false }),
      ])
      return bind
    },
    send: (to, message) => {
      const address = this.#isOn ? this.#newSpeaker(to) : to
      if (address !== undefined) this.#inner.send(address, message)
      else this.#report('unreachable', formatAddress(to), true, 'no process there is known to speak the new protocol')
    },
    received$: this.#inner.received$,
    problems$: merge(this.#inner.problems$, this.#problems),
    close: async (flushMs) => {
      this.stop()
      await this.#inner.close(flushMs)
      this.#port.close()
      this.#problems.complete()
    },
  }

  /** Publishes a value to the old processes. */
  set(key: string, value: Json, expiresAt: number | undefined): void {
    this.#node.set(key, value, expiresAt ?? null)
  }

  /** Ends the old protocol. The new one goes on. */
  stop(): void {
    this.#isOn = false
    clearInterval(this.#timer)
  }

  /**
   * Where a message of the new protocol may be sent: not to a process that might not know it. In the place of a seed that does not
   * speak it, any process that does leads to the others as well.
   */
  #newSpeaker(to: Address): Address | undefined {
    const name = formatAddress(to)
    const speakers = this.#node.newSpeakers()
    if (speakers.includes(name) || this.peers.isAlive('gossip', name)) return to
    const other = this.seeds.includes(name) ? pick(speakers) : undefined
    return other === undefined ? undefined : parseAddress(other)
  }

  /** Contacts a live peer, as old nodes do, and one that is gone with a probability that grows with their share. */
  #tick(): void {
    this.#node.tick(Date.now())
    const names = (isAlive: boolean): string[] =>
      this.#node.names(isAlive).filter((name) => !this.peers.isAlive('gossip', name))
    const [live, gone] = [names(true), names(false)]
    const chosen = [pick(live)]
    if (systemRandom() < gone.length / (live.length + 1)) chosen.push(pick(gone))
    for (const name of chosen) if (name !== undefined) void this.#exchangeWith(name)
  }

  async #introduceTo(seed: string): Promise<void> {
    await this.#exchangeWith(seed, this.#node.inheritanceRequest())
    await this.#exchangeWith(seed)
  }

  /** Begins an exchange with a peer; resolves when it is over, however it ended. */
  #exchangeWith(name: string, request = this.#node.request()): Promise<void> {
    const socket = connect({ ...(parseAddress(name) as Address), noDelay: true })
    socket.write(encode(request))
    return this.#carryOut(socket, name, true)
  }

  #accept(socket: Socket): void {
    if (this.#isOn) void this.#carryOut(socket, `${socket.remoteAddress}:${socket.remotePort}`, false)
    else socket.destroy()
  }

  async #carryOut(socket: Socket, address: string, outbound: boolean): Promise<void> {
    try {
      await exchange(socket, (message, nowMs) => this.#node.reply(message, nowMs))
    } catch (cause) {
      socket.destroy()
      // That a peer cannot be reached is no news: it is tried again, and counts as failed in time.
      if (cause instanceof MalformedError) this.#report('socket-error', address, outbound, cause.message)
    }
  }

  #report(kind: TransportProblem['kind'], address: string, outbound: boolean, detail: string): void {
    setImmediate(() => this.#problems.next({ kind, address, outbound, refused: false, detail }))
  }
}

const pick = (names: readonly string[]): string | undefined => names[Math.floor(systemRandom() * names.length)]
