import { type Either, isLeft, left } from 'fp-ts/lib/Either.js'
import type { KeyObject } from 'node:crypto'
import type { Codec, Encoded, TextCodec, WireError } from '../../core/protocol/codec.js'
import type { Message, Sender } from '../../core/protocol/message.js'
import type { ClusterKey } from './key.js'
import { idOf, type Keyring, plain } from './keyring.js'
import { refusalMark, writeKeyRefusal } from './key-refusal.js'
import { ReplayFilter } from './replay-filter.js'
import {
  MessageCounter,
  newSalt,
  noReceiver,
  open,
  readFrame,
  receiverIdOf,
  seal,
  type SealedFrame,
  wallMsOf,
} from './sealed-frame.js'
import { binary, otherKey, refusedKey } from './plain-codec.js'

type Decoded = Either<WireError, Message>

/**
 * Encrypts the messages of one node, and rejects changed, forged and replayed messages.
 *
 * It wraps the codec that makes text of messages, so it works over every transport. Two rules stop recordings, and
 * neither needs a clock:
 *
 * - Only the generation in `receiver` accepts a message. `Handshake` finds out which one that is.
 * - That generation accepts it once.
 */
export class SealingCodec implements Codec {
  readonly maxMessageBytes: number
  readonly #salt = newSalt()
  readonly #counter = new MessageCounter()
  readonly #forThisNode = new ReplayFilter(() => this.wallMs())
  /** Counted separately, so that recordings from elsewhere cannot displace the numbers of messages for this node. */
  readonly #forOtherReceivers = new ReplayFilter(() => this.wallMs())
  /** This node with the latest generation that it has sent. No peer can address it before its first message. */
  #self: Sender | undefined
  /** The key that this node used last, and the secret derived from it. */
  #own: { readonly key: ClusterKey; readonly secret: KeyObject } | undefined

  /** @param wallMs Reads the wall clock. */
  constructor(
    private readonly json: TextCodec,
    private readonly keyring: Keyring,
    private readonly wallMs: () => number,
  ) {
    this.maxMessageBytes = json.maxMessageBytes
  }

  // Arrow functions, so that a wrapper can copy them from the codec.
  readonly encode = (message: Message): Encoded => {
    // Stryker disable next-line ConditionalExpression: only refusals have a reason, so the first test only narrows the type
    if (message.type === 'refusal' && message.reason === 'key') return writeKeyRefusal(message)
    // Stryker disable next-line EqualityOperator: an equal generation has the same receiver id
    if (message.sender.generation > (this.#self?.generation ?? -1)) this.#self = message.sender
    const text = this.json.encode(message)
    const key = this.keyring.sending
    if (key === plain) return text
    if (this.#own?.key !== key) this.#own = { key, secret: key.secretOf(this.#salt, 'gossip') }
    const receiverId = message.receiver === undefined ? noReceiver : receiverIdOf(message.receiver)
    const header = { keyId: key.id, salt: this.#salt, receiverId, counter: this.#counter.next(this.wallMs()) }
    return seal(this.#own.secret, header, text)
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
    if (key === undefined) {
      const expected = idOf(this.keyring.sending)
      const detail = `a message that is encrypted with the key ${keyId}, and this node uses ${expected}`
      return left(otherKey(detail, expected, keyId))
    }
    return this.#decrypt(bytes, frame, key)
  }

  #decrypt(bytes: Buffer, frame: SealedFrame, key: ClusterKey): Decoded {
    const isForThisNode = this.#self !== undefined && frame.receiverId === receiverIdOf(this.#self)
    const filter = isForThisNode ? this.#forThisNode : this.#forOtherReceivers
    const secret = filter.secretOf(frame.salt, key)
    const text = open(secret, bytes)?.toString()
    if (text === undefined) return left(forged)
    if (!filter.tryAccept(frame, key, secret)) return left(repeated)
    const decoded = this.json.decode(text)
    if (isForThisNode || isLeft(decoded) || needsNoReceiver(decoded.right)) return decoded
    if (decoded.right.type !== 'digest') return left(forOtherReceiver)
    const misaddressed = { digest: decoded.right, sentWallMs: wallMsOf(frame.counter) }
    return left({ ...forOtherReceiver, misaddressed })
  }
}

/** A node may send these refusals without decoding the request, so it cannot name a receiver. They only cause a diagnostic. */
const needsNoReceiver = (message: Message): boolean =>
  // Stryker disable next-line ConditionalExpression: only refusals have a reason, so the first test only narrows the type
  message.type === 'refusal' && (message.reason === 'protocol-version' || message.reason === 'certificate')

const forged: WireError = {
  kind: 'forged',
  detail: 'an encrypted message that was changed on the way, or made without the key',
}
const repeated: WireError = { kind: 'possible-replay', detail: 'an encrypted message that arrived before' }
const forOtherReceiver: WireError = {
  kind: 'possible-replay',
  detail: 'an encrypted message that is not for this generation',
}
