import { type Either, isLeft, left } from 'fp-ts/lib/Either.js'
import type { KeyObject } from 'node:crypto'
import type { Codec, Encoded, TextCodec, WireError } from '../core/messages/codec.js'
import type { Message } from '../core/messages/message.js'
import { protocolVersion } from '../core/messages/protocol-version.js'
import type { ClusterKey } from './key.js'
import { idOf, plain } from './key-list.js'
import { refusalMark, writeKeyRefusal } from './key-refusal.js'
import type { Keyring } from './keyring.js'
import { KnownRuns } from './known-runs.js'
import { MessageCounter } from './message-counter.js'
import { OwnExchanges } from './own-exchanges.js'
import { binary, otherKey, refusedKey } from './plain-codec.js'
import { newRunId, open, readFrame, seal } from './sealed-frame.js'

type Decoded = Either<WireError, Message>

/**
 * Encrypts what one run of one node sends, and rejects what was changed, forged or recorded.
 *
 * It wraps the codec that makes text of messages, so it works over every transport. Each message counts once, and only if it is
 * fresh:
 *
 * - From a run that this node knows, its number must be new (`ReplayWindow`).
 * - From another run, it must have been sent after this node started, by the clocks of both, or answer a digest of this node.
 *   Otherwise it is `stale`: it may be a recording, or come from a node whose clock is behind. The core then asks the node at the
 *   sender's address, and the answer makes its run known.
 */
export class SealingCodec implements Codec {
  readonly maxMessageBytes: number
  readonly #runId = newRunId()
  readonly #counter = new MessageCounter()
  readonly #exchanges = new OwnExchanges()
  readonly #runs: KnownRuns
  /** The key that this run used last, and the secret derived from it. */
  #own: { readonly key: ClusterKey; readonly secret: KeyObject } | undefined

  /** @param wallMs Reads the wall clock. */
  constructor(
    private readonly json: TextCodec,
    private readonly keyring: Keyring,
    private readonly wallMs: () => number,
  ) {
    this.maxMessageBytes = json.maxMessageBytes
    this.#runs = new KnownRuns(wallMs())
  }

  // Arrow functions, so that a wrapper can copy them from the codec.
  readonly encode = (message: Message): Encoded => {
    if (message.type === 'refusal' && message.reason === 'key') return writeKeyRefusal(message)
    this.#exchanges.sent(message)
    const text = this.json.encode(message)
    const key = this.keyring.sending
    if (key === plain) return text
    if (this.#own?.key !== key) this.#own = { key, secret: key.secretOf(this.#runId) }
    return seal(this.#own.secret, key.id, this.#runId, this.#counter.next(this.wallMs()), withoutPrefix(text))
  }

  readonly decode = (data: Encoded): Decoded => {
    const bytes = binary(data)
    if (bytes === undefined) return this.#decodePlain(data)
    return bytes[0] === refusalMark ? left(refusedKey(bytes)) : this.#decodeSealed(bytes)
  }

  #decodePlain(data: Encoded): Decoded {
    if (this.keyring.acceptsPlain) return this.json.decode(data)
    const expected = idOf(this.keyring.sending)
    return left(
      otherKey(`a message that is not encrypted, and this node requires the key ${expected}`, expected, plain),
    )
  }

  #decodeSealed(bytes: Buffer): Decoded {
    const frame = readFrame(bytes)
    if (frame === undefined)
      return left({ kind: 'wrong-shape', detail: `an encrypted message of ${bytes.length} bytes` })
    const { keyId, runId, counter } = frame
    const key = this.keyring.find(keyId)
    if (key === undefined || key === plain) {
      const expected = idOf(this.keyring.sending)
      const detail = `a message that is encrypted with the key ${keyId}, and this node uses ${expected}`
      return left(otherKey(detail, expected, keyId))
    }
    const run = this.#runs.get(runId)
    const secret = run?.key === key ? run.secret : key.secretOf(runId)
    const text = open(secret, bytes)?.toString()
    if (text === undefined) return left(forged)
    if (run !== undefined) {
      if (!run.window.tryAccept(counter)) return left(repeated)
      run.key = key
      run.secret = secret
    }
    const message = this.json.decode(withPrefix(text))
    if (isLeft(message)) return message
    if (this.#exchanges.isForeignReply(message.right)) return left(repeated)
    if (run !== undefined) return message
    const isFresh = this.#runs.isFresh(counter) || this.#exchanges.isRecentAnswer(message.right)
    if (!isFresh) return left({ ...stale, sender: message.right.sender.address })
    this.#runs.add(runId, key, secret, counter)
    return message
  }
}

/** All messages of this protocol version start with the same text. Leaving it out saves a third of the bytes that encryption adds. */
const prefix = `{"v":${protocolVersion},"c":`
const withoutPrefix = (text: string): string => (text.startsWith(prefix) ? text.slice(prefix.length) : text)
const withPrefix = (text: string): string => (text.startsWith('"') ? prefix + text : text)

const forged: WireError = {
  kind: 'forged',
  detail: 'an encrypted message that was changed on the way, or made without the key',
}
const repeated: WireError = { kind: 'repeated', detail: 'an encrypted message that arrived before' }
const stale: WireError = {
  kind: 'stale',
  detail: 'an encrypted message from before the start of this node: a recording, or its clock is behind',
}
