import { isLeft, isRight } from 'fp-ts/lib/Either.js'
import type { Observable, Subscription } from 'rxjs'
import { defaults } from '../../api/options/defaults.js'
import type { Config } from '../../api/options/config.js'
import { parseOptions } from '../../api/options/parse.js'
import type { Address } from '../../core/lib/address.js'
import type { Message } from '../../core/protocol/message.js'
import { ConfigError } from '../../lib/errors.js'
import { codecOf } from '../../api/security/codec-of.js'
import { Keyring, readKeys } from '../../network/security/keyring.js'
import type { Codec, Received, Transport, TransportProblem } from '../../network/transport/transport.js'
import { jsonCodec } from '../../network/wire/codec.js'
import { numbered } from './messages.js'

/** Describes a transport to the conformance checks. */
export interface TransportHarness {
  /** Creates a transport that does not listen yet. All transports that it creates must be able to reach each other. */
  readonly create: () => Transport
  /** The largest encoded message that the transport must carry. Default 65536. */
  readonly maxMessageBytes?: number
  /** Runs the checks with encrypted messages: keys as in the option `encryptionKeys` of a node. */
  readonly keys?: readonly string[]
  /** Where to listen; port 0 takes a free one. */
  readonly bind: Address
  /** An IPv6 address to listen on, such as `::1`. Without it, IPv6 is not checked. */
  readonly bindIpv6?: Address
  /** A host name to listen on, such as `localhost`. Without it, names are not checked. */
  readonly bindName?: Address
  /** Whether the transport reports addresses at which no process listens. Default `true`. */
  readonly noticesUnreachable?: boolean
  /** The timeout for each expected event. Default 5000. */
  readonly patienceMs?: number
}

/** A listening transport, and everything that it has emitted. */
export interface Endpoint {
  readonly transport: Transport
  readonly address: Address
  readonly received: readonly Received[]
  readonly problems: readonly TransportProblem[]
  /** Which of its streams have ended, and how. */
  readonly ended: readonly string[]
}

/** The fixture of one check: creates transports, waits for their events, and closes them at the end. */
export class Fixture {
  readonly harness: TransportHarness
  readonly #config: Config
  readonly #keyring: Keyring | undefined
  readonly #transports: Transport[] = []
  readonly #waiting = new Set<() => void>()

  constructor(harness: TransportHarness) {
    this.harness = harness
    const { maxMessageBytes = defaults.limits.maxMessageBytes } = harness
    const maxEntryBytes = Math.min(defaults.limits.maxEntryBytes, Math.floor(maxMessageBytes / 4))
    const config = parseOptions({ cluster: 'conformance', limits: { maxMessageBytes, maxEntryBytes } })
    if (isLeft(config)) throw new ConfigError(config.left)
    this.#config = config.right
    if (harness.keys === undefined) return
    const keys = readKeys(harness.keys)
    if (isLeft(keys)) throw new ConfigError(`the keys of the harness: ${keys.left}`)
    this.#keyring = new Keyring(keys.right)
  }

  /** A codec with the limits and keys of the harness. With keys, each transport needs its own. */
  get codec(): Codec {
    const codec = codecOf(this.#config, this.#keyring)
    codec.encode(numbered(0)) // a codec learns the identity of its node from the messages that it sends
    return { ...codec, maxMessageBytes: this.#config.maxMessageBytes }
  }

  /** A transport, to be closed at the end. */
  create(): Transport {
    const transport = this.harness.create()
    this.#transports.push(transport)
    return transport
  }

  /** A transport that listens and records. */
  async endpoint(bind: Address = this.harness.bind): Promise<Endpoint> {
    const transport = this.create()
    const received: Received[] = []
    const problems: TransportProblem[] = []
    const ended: string[] = []
    const record = <T>(stream$: Observable<T>, name: string, events: T[]): void => {
      stream$.subscribe({
        next: (value) => {
          events.push(value)
          this.#changed()
        },
        error: (error: unknown) => {
          ended.push(`${name} failed: ${String(error)}`)
          this.#changed()
        },
        complete: () => {
          ended.push(`${name} completed`)
          this.#changed()
        },
      })
    }
    record(transport.received$, 'received$', received)
    record(transport.problems$, 'problems$', problems)
    const address = await transport.listen(this.codec, bind)
    return { transport, address, received, problems, ended }
  }

  /** Waits until the condition holds. Checks it after each event of a transport. */
  async until(what: string, holds: () => boolean): Promise<void> {
    const { patienceMs = 5_000 } = this.harness
    if (holds()) return
    await new Promise<void>((resolve, reject) => {
      const timer = setTimeout(
        () => finish(() => reject(new Error(`timed out after ${patienceMs} ms: ${what}`))),
        patienceMs,
      )
      const look = (): void => {
        if (holds()) finish(resolve)
      }
      const finish = (how: () => void): void => {
        clearTimeout(timer)
        this.#waiting.delete(look)
        how()
      }
      this.#waiting.add(look)
    })
  }

  /** Subscribes to a stream and ignores its error, which is recorded elsewhere. */
  on<T>(stream$: Observable<T>, handler: (value: T) => void): Subscription {
    return stream$.subscribe({
      next: (value) => {
        handler(value)
        this.#changed()
      },
      error: () => undefined,
    })
  }

  /** The received messages as text, for comparison by value. */
  texts(received: readonly Received[]): readonly string[] {
    return received.map(({ content }) =>
      isRight(content) ? this.text(content.right) : `refused: ${content.left.kind}, ${content.left.detail}`,
    )
  }

  text(message: Message): string {
    return jsonCodec().encode(message)
  }

  async closeAll(): Promise<void> {
    await Promise.all(this.#transports.map((transport) => transport.close()))
  }

  #changed(): void {
    for (const look of [...this.#waiting]) look()
  }
}

/** Fails the check unless the condition holds. */
export const expectThat: (holds: boolean, otherwise: string) => asserts holds = (holds, otherwise) => {
  if (!holds) throw new Error(otherwise)
}
