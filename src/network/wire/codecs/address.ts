import * as E from 'fp-ts/lib/Either.js'
import { type Address, parseAddress, formatAddress } from '../../../core/lib/address.js'
import { fault, type HandWritten, handWritten, type Read, within } from './fault.js'
import type { Sender } from '../../../core/protocol/message.js'
import type { WireBounds } from '../bounds.js'
import { isCount, notCount } from './count.js'
import { readLine } from './text.js'

/**
 * Reads `host:port`. Other nodes will dial the address, so it must have a valid host and a port from 1 to 65535.
 */
export const readAddress = (input: unknown): Read<Address> => {
  const address = typeof input === 'string' ? parseAddress(input) : undefined
  return address !== undefined && address.port !== 0 ? E.right(address) : fault('an address to dial', input)
}

/** An address that stays as it was written, such as that of a seed. */
export const AddressText: HandWritten<string, string> = handWritten(
  'AddressText',
  (input) => {
    const address = readAddress(input)
    return E.isRight(address) ? E.right(input as string) : address
  },
  String,
)

/** `[name, "host:port", generation]`. `t.tuple` of io-ts would drop additional parts and not refuse them. */
export type SenderTuple = [string, string, number]

const read = (input: unknown, maxNameBytes: number): Read<Sender> => {
  if (!Array.isArray(input) || input.length !== 3) return fault('a sender of 3 parts', input)
  const name = readLine('a name', input[0], 1, maxNameBytes)
  if (E.isLeft(name)) return within(0, name.left)
  const address = readAddress(input[1])
  if (E.isLeft(address)) return within(1, address.left)
  const generation: unknown = input[2]
  // generation 0 stands for a request
  if (!isCount(generation) || generation === 0) return notCount('a generation', generation, [2])
  return E.right({ name: name.right, address: address.right, generation })
}

/** The sender of a message. */
export const senderCodec = ({ maxNameBytes }: WireBounds): HandWritten<Sender, SenderTuple> =>
  handWritten(
    'Sender',
    (input) => read(input, maxNameBytes),
    ({ name, address, generation }) => [name, formatAddress(address), generation],
  )
