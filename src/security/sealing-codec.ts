import { type Either, isLeft, left } from 'fp-ts/lib/Either.js'
import type { KeyObject } from 'node:crypto'
import type { Codec, Encoded, TextCodec, WireError } from '../core/messages/codec.js'
import type { Message, Sender } from '../core/messages/message.js'
import { protocolVersion } from '../core/messages/protocol-version.js'
import type { ClusterKey } from './key.js'
import { idOf, plain } from './key-list.js'
import { refusalMark, writeKeyRefusal } from './key-refusal.js'
import type { Keyring } from './keyring.js'
import { KnownRuns } from './known-runs.js'
import { MessageCounter } from './message-counter.js'
import { binary, otherKey, refusedKey } from './plain-codec.js'
import { newRunId, open, readFrame, seal, type SealedFrame } from './sealed-frame.js'

type Decoded = Either<WireError, Message>

/**
 * Encrypts what one run of one node sends, and rejects what was changed, forged or recorded.
 *
 * It wraps the codec that makes text of messages, so it works over every transport. Three rules stop recordings:
 *
 * - Each message counts once (`ReplayWindow`).
 * - A message with a `receiver` is accepted only by that run of that node.
 * - A digest has no receiver. From an unknown run it must have been sent after this node started, by the clocks of both.
 *   Otherwise it is `stale`: it may be a recording, or come from a node whose clock is behind. The core then probes the
 *   sender's address, and the ack makes its run known.
 */
export class SealingCodec implements Codec {
  readonly maxMessageBytes: number
  readonly #runId = newRunId()
  readonly #counter = new MessageCounter()
  readonly #runs: KnownRuns
  /** This node with the latest generation that it has sent. No peer can address it before its first message. */
  #self: Sender | undefined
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
    if (message.sender.generation > (this.#self?.generation ?? -1)) this.#self = message.sender
    const text = this.json.encode(message)
    const key = this.keyring.sending
    if (key === plain) return text
    if (this.#own?.key !== key) this.#own = { key, secret: key.secretOf(this.#runId) }
    const header = { keyId: key.id, runId: this.#runId, counter: this.#counter.next(this.wallMs()) }
    return seal(this.#own.secret, header, withoutPrefix(text), message.receiver && associatedData(message.receiver))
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
    const { keyId } = frame
    const key = this.keyring.find(keyId)
    if (key === undefined || key === plain) {
      const expected = idOf(this.keyring.sending)
      const detail = `a message that is encrypted with the key ${keyId}, and this node uses ${expected}`
      return left(otherKey(detail, expected, keyId))
    }
    return this.#decrypt(bytes, frame, key)
  }

  #decrypt(bytes: Buffer, frame: SealedFrame, key: ClusterKey): Decoded {
    const { runId, counter, isAddressed } = frame
    const receiver = isAddressed ? this.#self : undefined
    if (isAddressed && receiver === undefined) return left(forOther)
    const run = this.#runs.get(runId)
    const secret = run?.key === key ? run.secret : key.secretOf(runId)
    const text = open(secret, bytes, receiver && associatedData(receiver))?.toString()
    if (text === undefined) return left(isAddressed ? forOther : forged)
    if (run !== undefined) {
      if (!run.window.tryAccept(counter)) return left(repeated)
      run.key = key
      run.secret = secret
    }
    const message = this.json.decode(withPrefix(text))
    if (isLeft(message) || run !== undefined) return message
    if (!this.#runs.isFresh(frame)) return left({ ...stale, sender: message.right.sender.address })
    this.#runs.add(runId, key, secret, counter)
    return message
  }
}

const associatedData = ({ name, generation }: Sender): Buffer => Buffer.from(`${generation} ${name}`)

/** All messages of this protocol version start with the same text. Leaving it out saves a third of the bytes that encryption adds. */
const prefix = `{"v":${protocolVersion},"c":`
const withoutPrefix = (text: string): string => (text.startsWith(prefix) ? text.slice(prefix.length) : text)
const withPrefix = (text: string): string => (text.startsWith('"') ? prefix + text : text)

const forged: WireError = {
  kind: 'forged',
  detail: 'an encrypted message that was changed on the way, or made without the key',
}
const repeated: WireError = { kind: 'repeated', detail: 'an encrypted message that arrived before' }
/** It is not reported: after each restart, peers send to the earlier run for a moment. */
const forOther: WireError = { kind: 'repeated', detail: 'an encrypted message for another run, or a changed one' }
const stale: WireError = {
  kind: 'stale',
  detail: 'an encrypted message from before the start of this node: a recording, or its clock is behind',
}
