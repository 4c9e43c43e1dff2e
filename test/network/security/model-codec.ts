import { isLeft, left } from 'fp-ts/lib/Either.js'
import type { Codec, TextCodec } from '../../../src/core/protocol/codec.js'
import type { Sender } from '../../../src/core/protocol/message.js'

interface Frame {
  readonly run: number
  readonly number: number
  readonly sentMs: number
  readonly receiver: Sender | undefined
  readonly text: string
}

const maxOvertaking = 32
const refused = { kind: 'possible-replay', detail: '' } as const
let runs = 0

/** The replay rules of docs/reference/protocol.md without any cryptography: a model of `SealingCodec` that shares no code with it. */
export const modelCodec = (json: TextCodec, wallMs: () => number): Codec => {
  const run = runs++
  const arrived = new Map<string, number[]>()
  let [number, sentMs] = [0, 0]
  let self: Sender | undefined

  const isNew = (frame: Frame, isForSelf: boolean): boolean => {
    const stream = `${frame.run} ${isForSelf}`
    const numbers = arrived.get(stream) ?? []
    const overtaking = numbers.filter((other) => other > frame.number).length
    if (numbers.includes(frame.number) || overtaking > maxOvertaking) return false
    arrived.set(stream, [...numbers, frame.number])
    return true
  }

  return {
    maxMessageBytes: json.maxMessageBytes,
    encode: (message) => {
      if (message.sender.generation > (self?.generation ?? -1)) self = message.sender
      sentMs = Math.max(sentMs, wallMs())
      const frame: Frame = { run, number: number++, sentMs, receiver: message.receiver, text: json.encode(message) }
      return JSON.stringify(frame)
    },
    decode: (data) => {
      const frame = JSON.parse(data as string) as Frame
      const { receiver } = frame
      const isForSelf = self !== undefined && receiver?.name === self.name && receiver.generation === self.generation
      if (!isNew(frame, isForSelf)) return left(refused)
      const message = json.decode(frame.text)
      if (isForSelf || isLeft(message)) return message
      if (message.right.type !== 'digest') return left(refused)
      return left({ ...refused, misaddressed: { digest: message.right, sentWallMs: Math.floor(frame.sentMs) } })
    },
  }
}
