import { createMessages, type Gap } from 'grapevine-rx/messages'
import { takeUntil } from 'rxjs'
import { calmUntilMs, isDisturbed, transitMs } from '../disturbance.js'
import type { History, Process, Timed } from '../history.js'
import { seconds } from '../report.js'
import type { Application, Workload } from '../workload.js'

/** A receiver learns of a loss within this time: gossip reports the failure, and then the sender has 25 s to return. */
const gapWithinMs = 40_000

interface Broadcast {
  /** The id of the process. */
  readonly sender: string
  /** Counted from 0 for each sender. */
  readonly number: number
}

/** What one process has sent and seen. */
interface Log {
  readonly process: Process
  /** When `messages.ready()` resolved. */
  readyMs: number
  /** The time of each of its broadcasts. */
  readonly sentMs: number[]
  readonly seen: Timed<Broadcast | Gap>[]
}

/** The broadcasts of one sender that a receiver lacks between two that it has, or before the first, or after the last. */
interface Hole {
  readonly missing: readonly number[]
  /** The gaps that the receiver saw at this place, about this sender or about any. */
  readonly gaps: readonly Timed<Gap>[]
  readonly isLast: boolean
}

/** Each process broadcasts numbers. Each number reaches each other process once and in order, or that process sees a gap. */
export const broadcasts: Workload = {
  name: 'broadcasts',
  actEveryMs: 400,
  settleMs: gapWithinMs,
  begin: (history) => {
    const logs: Log[] = []
    // A small queue overflows during a long fault, which gives gaps with a count.
    const isSmall = history.dice.one([false, true])
    // A peak would fill it without any fault of the receiver.
    const maxUnackedBytes = isSmall && history.plan.fault.kind !== 'peak' ? 24_000 : undefined
    return {
      start: (process) => {
        const log = { process, readyMs: Infinity, sentMs: [], seen: [] }
        logs.push(log)
        return start(history, log, maxUnackedBytes)
      },
      check: () => {
        for (const receiver of logs) {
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
  act() // before the node has joined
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
  // A gap names a peer, so it may be about another process of that name.
  const missingOfNamesakes = logs
    .filter((log) => log !== sender && log.process.name === from.name)
    .reduce((sum, log) => sum + log.sentMs.length - numbersOf(log, receiver).length, 0)

  for (const { missing, gaps, isLast } of holesOf(sender, receiver)) {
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

const holesOf = ({ process, sentMs }: Log, { seen }: Log): Hole[] => {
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
    if (!isBroadcast(event)) gaps.push(...(event.peer === undefined || event.peer === process.name ? [event] : []))
    else if (event.sender === process.id) endHoleAt(event.number)
  }
  endHoleAt(sentMs.length)
  return holes
}

/** Whether the receiver must get this broadcast or a gap. A process that ends is excused for what it could not yet know. */
const isOwed = (history: History, sender: Log, receiver: Log, number: number, isLast: boolean): boolean => {
  if (sender.sentMs[number]! < receiver.readyMs) return false
  if (!isLast) return true
  const { endMs } = receiver.process
  const dueMs = dueMsOf(history, sender, number)
  if (!mayBeLost(history, sender, receiver, number)) return dueMs < endMs
  return Math.max(dueMs, history.fault!.untilMs) + gapWithinMs < endMs
}

/** A broadcast waits until its sender is ready. It is never due if the sender is killed before, because no peer may know of it. */
const dueMsOf = (history: History, { sentMs, readyMs }: Log, number: number): number =>
  Math.max(sentMs[number]!, readyMs) + transitMs(history)

const mayBeLost = (history: History, sender: Log, receiver: Log, number: number): boolean =>
  isDisturbed(history, [sender.process, receiver.process], sender.sentMs[number]!, dueMsOf(history, sender, number))

const checkGapsHaveCause = (history: History, { process, seen }: Log): void => {
  for (const event of seen) {
    if (!isBroadcast(event) && event.atMs < calmUntilMs(history))
      history.violate('no gap appears without a fault', `${process.id} saw ${JSON.stringify(event)}`)
  }
}
