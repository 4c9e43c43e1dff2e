import type { Message } from '../../../../src/gossip/core/state/messages/message.js'
import { type Hop, type Log, overlaps, type Process, type Write, writeOf } from './log.js'

/** How long a value may wait for a paused receiver. After a longer pause, the receiver requests the value again. */
const maxUnreadMs = 4500
/** How long after a pause a node assumes that a message was queued during it. */
const queuedForMs = 250
/** The tolerance for rounding a TTL, and for reading the messages that were queued during a pause. */
const toleranceMs = 20

/** Logs the values in a message as it's handed to the network. */
export const logSent = (log: Log, message: Message, to: string, sentMs: number): void => {
  const from = message.sender.address.host
  for (const { write, ttlMs } of valuesIn(log, message)) write.sends.push({ from, to, ttlMs, sentMs })
}

/** Logs the values in a message as a process reads it. An encoded message is a copy, so we recognize it by its TTLs. */
export const logRead = (log: Log, message: Message, to: string, readMs: number): void => {
  const from = message.sender.address.host
  for (const { write, ttlMs } of valuesIn(log, message)) {
    const send = write.sends.findLast((one) => one.from === from && one.to === to && one.ttlMs === ttlMs)
    write.hops.push({ from, to, sentMs: send?.sentMs ?? readMs, readMs })
  }
}

const valuesIn = ({ leases }: Log, message: Message): { readonly write: Write; readonly ttlMs: number }[] =>
  ('deltas' in message ? message.deltas : []).flatMap(({ entries }) =>
    entries.flatMap(({ kind, key, version, remainingMs }) => {
      const lease = kind === 'set' ? leases.get(key) : undefined
      return lease === undefined ? [] : { write: writeOf(lease, version), ttlMs: Math.max(1, Math.round(remainingMs)) }
    }),
  )

/**
 * Returns how much longer the reader's copy of a write may last than the writer's. Without synchronized clocks, a node
 * can't tell how long a message was in transit, so this is the measured time on the slowest route to the reader.
 */
export const allowedDelayMs = (log: Log, writer: Process, reader: Process, { hops }: Write, nowMs: number): number => {
  const delaysMs = new Map<string, number>()
  const delayMsAt = (host: string): number => delaysMs.get(host) ?? 0
  for (const hop of hops.filter(({ to }) => to !== writer.host))
    delaysMs.set(hop.to, Math.max(delayMsAt(hop.to), delayMsAt(hop.from) + unnoticedMs(log, writer, hop, nowMs)))
  return delayMsAt(reader.host) + toleranceMs
}

/** Returns the part of a hop that its receiver doesn't have to deduct from the TTL. It does know about its own pauses. */
const unnoticedMs = ({ processes }: Log, writer: Process, { to, sentMs, readMs }: Hop, nowMs: number): number => {
  const pauses = processes.filter(({ host }) => host === to).flatMap(({ pauses }) => pauses)
  // There may be nobody to resend the last writes of a process that has left. They're accepted after a pause of any
  // length, as soon as the goodbye has arrived.
  if (writer.hasLeft && overlaps(pauses, { fromMs: readMs - queuedForMs, toMs: readMs })) return nowMs - sentMs
  const pause = pauses.findLast(({ toMs }) => toMs <= readMs && readMs < toMs + toleranceMs)
  const unreadMs = pause === undefined ? 0 : pause.toMs - Math.max(sentMs, pause.fromMs)
  return readMs - sentMs - Math.max(0, unreadMs - maxUnreadMs)
}
