import { type BroadcastFlags, type BroadcastOptions, type ClusterMessage, MessageType } from 'socket.io-adapter'

/**
 * A broadcast without acknowledgements, which nearly all messages are. It leaves out the nested objects of a `ClusterMessage`,
 * because writing and parsing JSON is the largest cost of the adapter.
 */
export type ShortEvent = [data: unknown, rooms: string[], except: string[], flags: BroadcastFlags]

/** `PacketType.EVENT` of the Socket.IO protocol. */
const eventType = 2

/** Returns `undefined` for all other messages. */
export const shorten = (message: ClusterMessage): ShortEvent | undefined => {
  if (message.type !== MessageType.BROADCAST || message.data.requestId !== undefined) return undefined
  const { type, data } = message.data.packet as { readonly type: number; readonly data: unknown }
  const { rooms, except, flags } = message.data.opts
  return type === eventType ? [data, rooms, except, flags] : undefined
}

/** The arguments for `Adapter.broadcast`. */
export const expand = ([data, rooms, except, flags]: ShortEvent): [packet: object, options: BroadcastOptions] => [
  { type: eventType, data },
  { rooms: new Set(rooms), except: new Set(except), flags },
]
