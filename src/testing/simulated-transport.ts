import { type Either, right } from 'fp-ts/lib/Either.js'
import { type Observable, of, Subject } from 'rxjs'
import { type Address, formatAddress, isAddress, isDialable } from '../core/lib/address.js'
import type { Message } from '../core/protocol/message.js'
import { BindError } from '../lib/errors.js'
import type { Connections } from '../network/channels/connections.js'
import type {
  Codec,
  Encoded,
  Received,
  Route,
  Transport,
  TransportProblem,
  WireError,
} from '../network/transport/transport.js'
import type { NodeTime } from './node-time.js'
import type { SimulatedMessaging } from './simulated-messaging.js'

/** A message in transit. */
export interface Parcel {
  readonly message: Message
  /** The message as it travels, if the network encodes messages. */
  readonly encoded: Encoded | undefined
  readonly from: Address
  readonly to: Address
  /** Tells the sender that nobody was reached. */
  readonly unreachable: (why: 'refused' | 'timed-out') => void
  /** Tells the sender that the receiver closed the connection; left out if the sender keeps no connection for this message. */
  readonly disconnected?: (() => void) | undefined
}

/** What a transport needs of its network. */
export interface Carrier {
  /** Whether messages travel in their encoded form. */
  readonly encodes: boolean
  /** @internal */
  readonly messaging: SimulatedMessaging
  readonly bind: (address: Address, transport: SimulatedTransport) => Address
  readonly unbind: (bound: Address) => void
  /** The hosts behind a DNS name; empty for any other host. */
  readonly resolve: (name: string) => readonly string[]
  readonly carry: (parcel: Parcel) => void
  /** Does something after the usual latency. */
  readonly later: (work: () => void) => void
}

/** One process's end of a simulated network. */
export class SimulatedTransport implements Transport {
  readonly isProtected = true
  readonly #received = new Subject<Received>()
  readonly #problems = new Subject<TransportProblem>()
  readonly received$ = this.#received.asObservable()
  readonly problems$ = this.#problems.asObservable()
  /** @internal The connections for `grapevine-rx/messages`, once the transport is bound. */
  connections: Connections | undefined
  #end: { readonly codec: Codec; readonly bound: Address } | undefined
  #closed = false

  constructor(
    private readonly network: Carrier,
    private readonly time: NodeTime,
  ) {}

  /** Binds synchronously, because virtual time cannot wait for a promise. Throws a `BindError` on failure. */
  bind(codec: Codec, address: Address): Address {
    const refuse = (why: string): BindError => new BindError(`cannot listen on ${formatAddress(address)}: ${why}`)
    if (this.#closed) throw refuse('this transport was closed; make a new one')
    if (this.#end !== undefined) throw refuse('this transport listens already; make another one')
    if (!isAddress(address)) throw refuse('no host with a port from 0 to 65535')
    const bound = this.network.bind(address, this)
    this.#end = { codec, bound }
    this.connections = this.network.messaging.of(bound.host, this.time)
    return bound
  }

  // eslint-disable-next-line @typescript-eslint/require-await -- so that a refusal is a rejection, as it is with sockets
  readonly listen = async (codec: Codec, address: Address): Promise<Address> => this.bind(codec, address)

  readonly send = (to: Address, message: Message, route: Route = 'any'): void => {
    if (this.#closed) return
    if (this.#end === undefined) this.network.later(() => this.#unreachable(to, false, 'sent before listening'))
    else if (!isDialable(to)) this.network.later(() => this.#unreachable(to, false, 'no address that can be dialled'))
    else {
      const unreachable = (why: 'refused' | 'timed-out'): void =>
        this.#unreachable(to, why === 'refused', why === 'refused' ? 'nobody listens there' : 'no answer')
      this.#carry(to, message, unreachable, route === 'any' ? () => this.#disconnected(to) : undefined)
    }
  }

  readonly resolve = (host: string): Observable<readonly string[]> => of(this.network.resolve(host))

  /** Messages in transit still arrive. */
  readonly close = (): Promise<void> => {
    this.crash()
    return Promise.resolve()
  }

  /** Closes at once, as when the process is killed. */
  crash(): void {
    if (this.#end !== undefined && !this.#closed) this.network.unbind(this.#end.bound)
    this.#closed = true
    this.#received.complete()
    this.#problems.complete()
  }

  /** @internal */
  arrive({ message, encoded, from }: Parcel, names?: Received['names']): void {
    this.time.whenRunning(() => {
      if (this.#closed || this.#end === undefined) return
      const content: Either<WireError, Message> =
        encoded === undefined ? right(message) : this.#end.codec.decode(encoded)
      // a reply to a closed transport is lost silently
      const reply = (answer: Message): void => this.#carry(from, answer, () => undefined)
      this.#received.next({ from: formatAddress(from), content, names, reply })
    })
  }

  #carry(
    to: Address,
    message: Message,
    unreachable: Parcel['unreachable'],
    disconnected?: Parcel['disconnected'],
  ): void {
    if (this.#closed || this.#end === undefined) return
    const { bound: from, codec } = this.#end
    const encoded = this.network.encodes ? codec.encode(message) : undefined
    this.network.carry({ message, encoded, from, to, unreachable, disconnected })
  }

  #disconnected(from: Address): void {
    const detail = 'the other side closed the connection'
    const address = formatAddress(from)
    this.time.whenRunning(() =>
      this.#problems.next({ kind: 'disconnected', address, outbound: true, refused: false, detail }),
    )
  }

  #unreachable(to: Address, refused: boolean, detail: string): void {
    this.time.whenRunning(() =>
      this.#problems.next({ kind: 'unreachable', address: formatAddress(to), outbound: true, refused, detail }),
    )
  }
}
