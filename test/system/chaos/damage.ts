/** Counts what the users have noticed of an event. It reads only what they get, what the store has, and what the job prints. */
import type { Line, Pod } from './deployment.js'
import { type Activity, type Exchange, type Resident, rooms, type Users } from './users.js'

/** The likes that each worker has counted, by the name of the worker and then by the room. */
export type Likes = ReadonlyMap<string, Readonly<Record<string, number>>>

/** What a web process shows, or what the store has. */
export interface Copy {
  readonly holder: string
  readonly likes: Likes
}

/** What a web process shows. The flags have no store, because its polls would repair a write that gossip has lost. */
export interface WebCopy extends Copy {
  readonly flags: ReadonlyMap<string, unknown>
  /** The entries of each user, by the room. */
  readonly presence: ReadonlyMap<string, ReadonlyMap<string, readonly unknown[]>>
}

/** A process that was paused or killed. */
export interface Fault {
  readonly pod: Pod
  readonly kind: 'paused' | 'killed'
  /** When the chaos test had read all that the process printed before. */
  readonly atMs: number
  /** The users who were connected to it. */
  readonly residents: readonly Resident[]
}

/** What an event has left behind. */
export interface Evidence extends Activity {
  readonly residents: readonly Resident[]
  /** What the processes have printed since the chaos test began. */
  readonly lines: readonly Line[]
  readonly startMs: number
  readonly endMs: number
  readonly fault: Fault | undefined
  readonly likesBefore: Likes
}

/** Of `total` things, these went wrong. */
export interface Count {
  readonly total: number
  /** The number of those that the faulty process has taken with it. No library could save them. */
  readonly own: number
  /** Describes each of the others. */
  readonly others: readonly string[]
}

const isServedBy = (pod: Pod | undefined, { slot }: Exchange): boolean => pod?.role === 'web' && slot === pod.slot

/** A request belongs to the faulty process if the load balancer has sent it there, or if it was calling that process. */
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

/** Each resident must get an accepted message of its room once, a refused one at most once, and none of another room. */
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

/** The run of each second must begin once and end. One that the faulty process had begun may begin once more, as another attempt. */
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

/** Each confirmed like must have a count of its own in the key of its worker, and no count may fall. A failed like may count, too. */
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

/** Compares each copy with the flags that were written and the users who are there. */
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
