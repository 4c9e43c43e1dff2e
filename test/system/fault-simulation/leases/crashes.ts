import { isOfWriter, versionsFrom } from './backlogs.js'
import { hasLink } from './conditions.js'
import { type Lease, type Log, type Process, runsThroughout, type Write } from './log.js'

/** How much earlier than its start a node may date a pause. It goes by its last input, at most a heartbeat before. */
const heartbeatMs = 1000
/** How long a resumed reader takes to find out that a writer has crashed, and to ask its other peers for the writes. */
const recoveryMs = 6000

const hasCrashed = ({ endedMs, hasLeft }: Process, nowMs: number): boolean => endedMs <= nowMs && !hasLeft

/**
 * Returns the earliest time at which a value may expire. If its writer crashed and only paused processes received it,
 * nobody knows when it was written, so its TTL counts from the start of the pause.
 */
export const earliestEndMs = (log: Log, { writer }: Lease, write: Write, reader: Process, nowMs: number): number => {
  if (!hasCrashed(writer, nowMs)) return write.endsMs
  const period = { fromMs: write.atMs, toMs: nowMs }
  const receivers = log.processes.filter(({ host }) => write.hops.some(({ to }) => to === host))
  if (receivers.some((third) => runsThroughout(third, period) && hasLink(log, third, reader, period)))
    return write.endsMs
  const pauses = receivers.flatMap(({ pauses }) => pauses).filter(({ toMs }) => toMs >= write.atMs - heartbeatMs)
  return write.endsMs - Math.max(0, ...pauses.map(({ fromMs }) => write.atMs - fromMs + heartbeatMs))
}

/** Returns whether a write reached the reader's socket before its writer crashed, and the reader has had time for it. */
export const hasBuffered = (log: Log, reader: Process, lease: Lease, write: Write, nowMs: number): boolean => {
  const { writer } = lease
  const received = reader.received.get(writer.host)
  if (received === undefined || !isOfWriter(writer, received) || !hasCrashed(writer, received.atMs)) return false
  const period = { fromMs: received.atMs, toMs: nowMs }
  return (
    (versionsFrom(lease, write).at(-1) ?? Infinity) <= received.version &&
    nowMs - received.atMs >= recoveryMs &&
    runsThroughout(reader, period) &&
    hasLink(log, writer, reader, period)
  )
}
