/**
 * Counts the damage that users saw during an event, based only on what they received, what's in the store, and what the
 * job printed.
 */
import type { Line, Pod } from './deployment.js'
import { type Activity, type Exchange, type Resident, rooms, type Users } from './users.js'

/** The number of likes, keyed by worker name and then by room. */
export type Likes = ReadonlyMap<string, Readonly<Record<string, number>>>

/** The chat's state according to a web process or the store. */
export interface Copy {
  readonly holder: string
  readonly likes: Likes
}

/**
 * The chat's state according to a web process. The flags aren't persisted, because polling a store would repair writes
 * that gossip had lost, and hide the loss.
 */
export interface WebCopy extends Copy {
  readonly flags: ReadonlyMap<string, unknown>
  /** Presence entries, keyed by room and then by user. */
  readonly presence: ReadonlyMap<string, ReadonlyMap<string, readonly unknown[]>>
}

/** A process that was paused or killed. */
export interface Fault {
  readonly pod: Pod
  readonly kind: 'paused' | 'killed'
  /** A time by which the chaos test had read everything that the process printed before the fault. */
  readonly atMs: number
  /** The users who were connected to the process when it was killed. */
  readonly residents: readonly Resident[]
}

/** Everything that was recorded during an event. */
export interface Evidence extends Activity {
  readonly residents: readonly Resident[]
  /** The output of all processes since the chaos test started. */
  readonly lines: readonly Line[]
  readonly startMs: number
  readonly endMs: number
  readonly fault: Fault | undefined
  readonly likesBefore: Likes
}

/** How many of the `total` items checked went wrong. */
export interface Count {
  readonly total: number
  /** The number of failures that the paused or killed process itself caused, which no library could prevent. */
  readonly own: number
  /** A description of each remaining failure. */
  readonly others: readonly string[]
}

const isServedBy = (pod: Pod | undefined, { slot }: Exchange): boolean => pod?.role === 'web' && slot === pod.slot

/**
 * Counts failed requests. A failure is blamed on the faulty process if the load balancer routed the request there, or
 * if the request failed while calling that process.
 */
export const failedRequests = ({ messages, flagWrites, likes, lines, startMs, fault }: Evidence): Count => {
  const requests = [...messages, ...flagWrites, ...likes]
  const failed = requests.filter(({ isOk }) => !isOk)
  const isCallError = ({ text, atMs }: Line): boolean =>
    fault !== undefined &&
    atMs >= startMs &&
    text.includes('RequestError') &&
    text.includes(` to ${fault.pod.name} failed`)
  let callErrors = lines.filter(isCallError).length
  const others = failed.filter(
    (request) => !isServedBy(fault?.pod, request) && !(request.status === 500 && callErrors-- > 0),
  )
  return {
    total: requests.length,
    own: failed.length - others.length,
    others: others.map(({ status, slot }) => `a request to slot ${slot} ended with ${status}`),
  }
}

/**
 * Counts wrong deliveries. Residents must receive their room's accepted messages exactly once, its rejected messages at
 * most once, and nothing from other rooms.
 */
export const wrongDeliveries = ({ messages, residents, fault }: Evidence): Count => {
  const killed = fault?.kind === 'killed' ? fault : undefined
  const others: string[] = []
  let total = 0
  let own = 0
  for (const message of messages) {
    for (const resident of residents) {
      const times = resident.received.get(message.text) ?? 0
      const isInRoom = resident.room === message.room
      const isDue = isInRoom && message.isOk
      if (isDue) total += 1
      if (times >= Number(isDue) && times <= Number(isInRoom)) continue
      if (times === 0 && (isServedBy(killed?.pod, message) || killed?.residents.includes(resident) === true)) own += 1
      else others.push(`${resident.name} got ${message.text} of slot ${message.slot} ${times} times`)
    }
  }
  return { total, own, others }
}

/**
 * Counts wrong job runs. The job runs every second, and each run must start and finish exactly once, except that a run
 * interrupted by the fault may be retried once.
 */
export const wrongRuns = ({ lines, startMs, endMs, fault }: Evidence): Count => {
  const others: string[] = []
  let total = 0
  let own = 0
  for (let ms = Math.ceil(startMs / 1000) * 1000; ms <= endMs; ms += 1000) {
    const run = `census ${new Date(ms).toISOString()}`
    const [begun, ended] = ['begins', 'ends'].map((word) =>
      lines.filter(({ text }) => text.startsWith(`${run} ${word}`)),
    ) as [Line[], Line[]]
    total += 1
    if (begun.length === 1 && ended.length === 1) continue
    const wasInterrupted = begun.some(({ pod, atMs }) => pod === fault?.pod && atMs <= fault.atMs)
    const attempts = new Set(begun.map(({ text }) => text))
    if (attempts.size < begun.length) others.push(`an attempt of ${run} began twice`)
    else if (wasInterrupted && begun.length === 2 && ended.length > 0) own += 1
    else others.push(`${run} began on [${begun.map(({ pod }) => pod.name).join()}] and ended ${ended.length} times`)
  }
  return { total, own, others }
}

/**
 * Counts lost and duplicated likes. Each confirmed like must get a distinct count from its worker, and counts must
 * never decrease. A failed like may or may not be counted.
 */
export const wrongLikes = ({ likes, likesBefore }: Evidence, copies: readonly Copy[]): Count => {
  const others: string[] = []
  for (const room of rooms) {
    const countOf = (all: Likes, worker: string): number => all.get(worker)?.[room] ?? 0
    const totalOf = (all: Likes): number => [...all.keys()].reduce((sum, worker) => sum + countOf(all, worker), 0)
    const sent = likes.filter((like) => like.room === room)
    const highest = new Map([...likesBefore.keys()].map((worker) => [worker, countOf(likesBefore, worker)]))
    const replies = sent.flatMap(({ isOk, body }) =>
      isOk ? (JSON.parse(body) as { worker: string; count: number }) : [],
    )
    for (const { worker, count } of replies.sort((a, b) => a.count - b.count)) {
      if (count > (highest.get(worker) ?? 0)) highest.set(worker, count)
      else others.push(`${worker} has given the count ${count} to two likes of ${room}`)
    }
    for (const { holder, likes: after } of copies) {
      for (const [worker, count] of highest) {
        if (countOf(after, worker) < count) others.push(`${holder} lacks like ${count} of ${room} by ${worker}`)
      }
      if (totalOf(after) > totalOf(likesBefore) + sent.length) others.push(`${holder} counts a like of ${room} twice`)
    }
  }
  return { total: likes.filter(({ isOk }) => isOk).length, own: 0, others }
}

/**
 * Compares each web process's flags and presence lists with the flags that were written and the users who are
 * connected.
 */
export const wrongState = (
  copies: readonly WebCopy[],
  { flags, residents }: Pick<Users, 'flags' | 'residents'>,
): Count => {
  const others: string[] = []
  let total = 0
  for (const { holder, flags: held, presence } of copies) {
    total += flags.size
    for (const [name, on] of flags) {
      if (on !== undefined && held.get(name) !== on) others.push(`${holder} does not have ${name} as ${on}`)
    }
    total += residents.length
    for (const [room, shown] of presence) {
      const there = residents.filter((resident) => resident.room === room).map(({ name }) => name)
      for (const user of new Set([...there, ...shown.keys()])) {
        const times = shown.get(user)?.length ?? 0
        if (times !== Number(there.includes(user))) others.push(`${holder} lists ${user} ${times} times in ${room}`)
      }
    }
  }
  return { total, own: 0, others }
}
