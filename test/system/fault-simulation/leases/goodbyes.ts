import type { Message } from '../../../../src/gossip/core/state/messages/message.js'
import type { Violation } from '../checkers/index.js'
import { transitMs } from './conditions.js'
import { type Log, overlaps, type Process, runsThroughout } from './log.js'

/** Logs when a process first sends its goodbye. Call it for every message that's handed to the network. */
export const logGoodbye = ({ processes }: Log, message: Message, nowMs: number): void => {
  const { name, address } = message.sender
  if (message.type !== 'rumor' || !message.deltas.some((delta) => delta.name === name && delta.status === 'left'))
    return
  const leaver = processes.findLast(({ host }) => host === address.host)
  if (leaver?.hasLeft === true) leaver.goodbyeMs = Math.min(leaver.goodbyeMs, nowMs)
}

/**
 * Checks that each peer reports `left` immediately if its link to the leaving process works, no matter how recently
 * that link was cut. A goodbye can't wait for a retransmission, because it would be lost when the container's network
 * is torn down.
 */
export const checkGoodbyes = (log: Log, nowMs: number) => {
  const pairs = log.processes
    .filter(({ endedMs }) => endedMs + transitMs <= nowMs)
    .flatMap((leaver) =>
      log.processes.filter((peer) => mustReport(log, peer, leaver)).map((peer) => ({ peer, leaver })),
    )
  const violations = pairs
    .filter(({ peer, leaver }) => !hasReported(peer, leaver))
    .map(({ peer, leaver }): Violation => ({
      rule: 'a leave is reported as left',
      detail: `${leaver.host} left at ${Math.round(leaver.endedMs)} ms, and ${peer.host} did not report that in ${transitMs} ms`,
    }))
  return { violations, census: { 'goodbyes demanded': pairs.length } }
}

const mustReport = ({ cuts, losses }: Log, peer: Process, leaver: Process): boolean => {
  const period = { fromMs: leaver.endedMs, toMs: leaver.endedMs + transitMs }
  const cutsBetween = cuts.filter(({ hosts }) => hosts.includes(peer.host) && hosts.includes(leaver.host))
  return (
    leaver.redialledHosts.includes(peer.host) &&
    runsThroughout(peer, period) &&
    !overlaps([...cutsBetween, ...losses], period)
  )
}

const hasReported = ({ seenLeaves }: Process, leaver: Process): boolean =>
  seenLeaves.some(
    ({ host, atMs }) => host === leaver.host && leaver.endedMs <= atMs && atMs <= leaver.endedMs + transitMs,
  )
