import { createMessages, type Gap } from 'grapevine-rx/messages'
import { takeUntil } from 'rxjs'
import { calmUntilMs, isDisturbed, recoveryMs, transitMs } from '../disturbance.js'
import type { History, Process, Timed } from '../history.js'
import { seconds } from '../report.js'
import type { Application, Workload } from '../workload.js'

/**
 * The deadline for a receiver to learn of a loss. It covers gossip detecting the failure, plus the 25 s that the sender
 * then has to come back.
 */
const gapWithinMs = 40_000

/** How long nodes gossip about a process after it exits. */
const goneGossipMs = 30_000

/** The most that one broadcast counts against `maxUnackedBytes` while a starting process holds it. */
const broadcastBytes = 170

interface Broadcast {
  /** The sending process's id. */
  readonly sender: string
  /** A per-sender sequence number, starting at 0. */
  readonly number: number
}

/** Everything that one process sent and received. */
interface Log {
  readonly process: Process
  /** When `messages.ready()` resolved. */
  readyMs: number
  /** When the process had been sent more broadcasts than it can hold while it starts, or `Infinity`. */
  fullMs: number
  /** When each broadcast was sent, indexed by its number. */
  readonly sentMs: number[]
  readonly seen: Timed<Broadcast | Gap>[]
}

/** A run of consecutive broadcasts from one sender that a receiver missed. */
interface Hole {
  readonly missing: readonly number[]
  /** The gaps that the receiver saw at this point, and that cover this sender. */
  readonly gaps: readonly Timed<Gap>[]
  readonly isLast: boolean
}

/**
 * Every process broadcasts a sequence of numbers. Each other process must either receive them once and in order, or see
 * a gap.
 */
export const broadcasts: Workload = {
  name: 'broadcasts',
  actEveryMs: 400,
  settleMs: gapWithinMs,
  begin: (history) => {
    const logs: Log[] = []
    // A small queue overflows during a long fault, which produces gaps that have a count.
    const isSmall = history.dice.one([false, true])
    // Don't combine it with a peak, which would fill the queue even though the receiver is healthy.
    const maxUnackedBytes = isSmall && history.plan.fault.kind !== 'peak' ? 24_000 : undefined
    return {
      start: (process) => {
        const log = { process, readyMs: Infinity, fullMs: Infinity, sentMs: [], seen: [] }
        logs.push(log)
        return start(history, log, maxUnackedBytes)
      },
      check: () => {
        for (const receiver of logs) {
          if (maxUnackedBytes !== undefined) receiver.fullMs = fullMsOf(logs, receiver, maxUnackedBytes)
          for (const sender of logs) if (sender !== receiver) checkPair(history, logs, sender, receiver)
          checkGapsHaveCause(history, receiver)
        }
      },
    }
  },
}

const start = (history: History, log: Log, maxUnackedBytes: number | undefined): Application => {
  const { process, sentMs, seen } = log
  const messages = createMessages(process.gossip, { namespace: 'broadcasts', maxUnackedBytes })
  const see = (event: Broadcast | Gap): void => {
    seen.push({ ...event, atMs: history.nowMs })
    history.trace(process, `sees ${JSON.stringify(event)}`)
    history.count(
      isBroadcast(event) ? 'broadcasts received' : `gaps ${event.count === undefined ? 'without' : 'with'} a count`,
    )
  }
  messages
    .of$('number')
    .pipe(takeUntil(process.ended$))
    .subscribe(({ value }) => see(value as Broadcast))
  messages.gaps$.pipe(takeUntil(process.ended$)).subscribe(see)
  const act = (): void => {
    const number = sentMs.push(history.nowMs) - 1
    history.trace(process, `broadcasts ${number}`)
    messages.broadcast('number', { sender: process.id, number })
  }
  act() // also broadcast once before the node has joined
  return {
    ready: messages.ready().then(() => {
      log.readyMs = history.nowMs
    }),
    act,
  }
}

const isBroadcast = (event: Broadcast | Gap): event is Broadcast => 'sender' in event

const checkPair = (history: History, logs: readonly Log[], sender: Log, receiver: Log): void => {
  const from = sender.process
  const to = receiver.process
  const received = numbersOf(sender, receiver)
  if (received.some((number, i) => number <= (received[i - 1] ?? -1)))
    return history.violate('broadcasts arrive at most once and in order', `${from.id} to ${to.id}: ${received.join()}`)
  // A gap only identifies a peer by name, so it may refer to another process with the same name.
  const missingOfNamesakes = logs
    .filter((log) => log !== sender && log.process.name === from.name)
    .reduce((sum, log) => sum + log.sentMs.length - numbersOf(log, receiver).length, 0)

  for (const { missing, gaps, isLast } of holesOf(history, sender, receiver)) {
    const owed = missing.filter((number) => isOwed(history, sender, receiver, number, isLast))
    const counted = gaps.reduce((sum, { count = 0 }) => sum + count, 0)
    const lastSentMs = sender.sentMs[owed.at(-1) ?? 0]!
    const laterGaps = gaps.filter(({ atMs }) => atMs >= lastSentMs)
    const isOpenEnded = laterGaps.some(({ count }) => count === undefined)
    const detail = `${to.id} lacks ${rangeOf(missing)} of ${from.id}, is owed ${rangeOf(owed)} (until ${seconds(lastSentMs)}), and saw the gaps ${JSON.stringify(gaps)}`
    history.count('broadcasts missed', owed.length)
    if (owed.length > 0 && laterGaps.length === 0)
      history.violate('a broadcast arrives, or the receiver sees a gap before the next one', detail)
    else if (counted > missing.length + missingOfNamesakes || (counted < owed.length && !isOpenEnded))
      history.violate('the count of a gap is exact', detail)
    if (owed.some((number) => !mayBeLost(history, sender, receiver, number)))
      history.violate('only a fault loses a broadcast, and a cut link only for 10 s', detail)
  }
}

const rangeOf = (numbers: readonly number[]): string =>
  numbers.length === 0 ? 'none' : `${numbers[0]} to ${numbers.at(-1)}`

const numbersOf = ({ process }: Log, { seen }: Log): number[] =>
  seen.flatMap((event) => (isBroadcast(event) && event.sender === process.id ? [event.number] : []))

/**
 * Checks whether a gap covers a sender's broadcasts. If the sender came and went during a partition, and was forgotten
 * before it healed, the receiver can't name it. The gap for a returning peer then covers it.
 */
const covers = (history: History, { peer, count, atMs }: Timed<Gap>, { name, startMs, endMs }: Process): boolean => {
  if (peer === undefined || peer === name) return true
  const { fault } = history
  if (fault?.kind !== 'partition' || count !== undefined) return false
  const reconnectedMs = Math.min(atMs, fault.untilMs + recoveryMs)
  const isForgotten = endMs + goneGossipMs <= reconnectedMs + transitMs(history)
  return startMs + transitMs(history) >= fault.fromMs && isForgotten && atMs >= fault.untilMs
}

const holesOf = (history: History, { process, sentMs }: Log, { seen }: Log): Hole[] => {
  const holes: Hole[] = []
  let next = 0
  let gaps: Timed<Gap>[] = []
  const endHoleAt = (number: number): void => {
    const missing = Array.from({ length: number - next }, (_, i) => next + i)
    if (missing.length > 0 || gaps.length > 0) holes.push({ missing, gaps, isLast: number === sentMs.length })
    next = number + 1
    gaps = []
  }
  for (const event of seen) {
    if (!isBroadcast(event)) gaps.push(...(covers(history, event, process) ? [event] : []))
    else if (event.sender === process.id) endHoleAt(event.number)
  }
  endHoleAt(sentMs.length)
  return holes
}

/**
 * Checks whether the receiver must get either this broadcast or a gap. A process that exits is excused for anything it
 * couldn't have known yet.
 */
const isOwed = (history: History, sender: Log, receiver: Log, number: number, isLast: boolean): boolean => {
  if (sender.sentMs[number]! < receiver.readyMs) return false
  if (!isLast) return true
  const { endMs } = receiver.process
  const dueMs = dueMsOf(history, sender, number)
  if (!mayBeLost(history, sender, receiver, number)) return dueMs < endMs
  return Math.max(dueMs, history.fault!.untilMs) + gapWithinMs < endMs
}

/**
 * Returns the time by which a broadcast should have arrived. Broadcasts are queued until the sender is ready, so this
 * is `Infinity` if the sender is killed before then. Its peers may not even know about it at that point.
 */
const dueMsOf = (history: History, { sentMs, readyMs }: Log, number: number): number =>
  Math.max(sentMs[number]!, readyMs) + transitMs(history)

/** A process holds its messages until its maps and presence have loaded, but only up to `maxUnackedBytes`. */
const fullMsOf = (logs: readonly Log[], { process }: Log, maxUnackedBytes: number): number => {
  const whileStartingMs = logs
    .filter((sender) => sender.process !== process)
    .flatMap(({ sentMs, readyMs }) => sentMs.map((ms) => Math.max(ms, readyMs)))
    .filter((ms) => process.startMs <= ms && ms < process.readyMs)
    .sort((a, b) => a - b)
  return whileStartingMs[Math.floor(maxUnackedBytes / broadcastBytes)] ?? Infinity
}

/** Checks whether a process was still starting, with no room for more messages, at any point in the given period. */
const isFull = ({ fullMs, process }: Log, fromMs: number, untilMs: number): boolean =>
  fullMs <= untilMs && fromMs <= process.readyMs

const mayBeLost = (history: History, sender: Log, receiver: Log, number: number): boolean => {
  const period = [sender.sentMs[number]!, dueMsOf(history, sender, number)] as const
  return isDisturbed(history, [sender.process, receiver.process], ...period) || isFull(receiver, ...period)
}

const checkGapsHaveCause = (history: History, log: Log): void => {
  for (const event of log.seen) {
    if (isBroadcast(event) || isFull(log, event.atMs - transitMs(history), event.atMs)) continue
    if (event.atMs < calmUntilMs(history))
      history.violate('no gap appears without a fault', `${log.process.id} saw ${JSON.stringify(event)}`)
  }
}
