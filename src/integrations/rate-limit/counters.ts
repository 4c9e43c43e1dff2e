import { createHash } from 'node:crypto'
import { BoundedMap } from '../../core/lib/bounded-map.js'
import { RateLimiter } from '../../core/lib/pacing.js'
import { createEntities, type Entities, EntityError } from '../../entities/index.js'
import type { Gossip } from '../../index.js'
import { checkNode, checkOptions, checkValue, numberIn, textLike } from '../../lib/arguments.js'
import { messageOf, show } from '../../lib/show.js'

/** The options of both stores. */
export interface RateLimitOptions {
  /** How long a request waits for the owner of its counter. Then this node counts it, and reports `rate-limit-local`. Default `1000`. */
  readonly timeoutMs?: number | undefined
}

/** The methods that both stores share with the other entry points: `ready`, `close` and `await using`. */
export type Closable = Pick<Entities<unknown, never>, 'ready' | 'close' | typeof Symbol.asyncDispose>

/** A counter after a command, and the time of that command. */
interface Counted<S> {
  readonly counter: S
  readonly nowMs: number
}

/*
 * An entity is a bucket of counters, not a single one. So the memory has a fixed bound, however many keys arrive and however long their
 * windows are. A full bucket refuses new keys: if it dropped old ones, a flood of keys would lift the limit of a client.
 */
const bucketCount = 16_384
const maxCountersPerBucket = 32
/** While an owner does not answer, this node goes on from the counters that it has seen last. */
const maxLocalCounters = 10_000
/** Each request is slow while its counter waits for a missing process, so counters give up sooner than other entities. */
const patienceMs = 10_000
const reportIntervalMs = 10_000

const noRoom = 'the cluster has no room for the counter of another key'

/** The message of an `EntityError` names a bucket and a command, of which users know nothing. */
const reasonFor = (error: unknown, timeoutMs: number): string => {
  const code = error instanceof EntityError ? error.code : undefined
  if (code === 'OUTCOME_UNKNOWN') return `the owner of a counter has not answered within ${timeoutMs} ms`
  return code === 'REDUCER_FAILED' ? noRoom : messageOf(error)
}

/** What sets one kind of store apart from the other. */
interface Rules<S, C> {
  readonly factory: string
  readonly prefix: string
  readonly step: (counter: S | undefined, command: C, nowMs: number) => S
}

/**
 * The counters of a store. `count` applies `step` on the owner of a key, or on this node if that fails. From its `endsMs` on, in Unix
 * ms, a counter is the same as none.
 */
export const createCounters = <S extends { readonly endsMs: number }, C>(
  gossip: Gossip,
  name: string,
  options: RateLimitOptions,
  { factory, prefix, step }: Rules<S, C>,
): Closable & { readonly count: (key: string, command: C) => Promise<Counted<S>> } => {
  checkNode(factory, gossip)
  checkValue('the name of a rate limit', name, textLike('1 to 50 letters, digits, "_", "." or "-"', /^[\w.-]{1,50}$/))
  checkOptions(factory, options, { timeoutMs: numberIn(1, 300_000) })
  // In a deploy on a busy machine, the move of a counter takes several hundred milliseconds.
  const { timeoutMs = 1000 } = options
  const buckets = createEntities(gossip, `${prefix}.${name}`, {
    initial: {},
    reduce: (bucket: Readonly<Record<string, S>>, { hash, command }: { hash: string; command: C }, { nowMs }) => {
      const live = Object.fromEntries(Object.entries(bucket).filter(([, { endsMs }]) => endsMs > nowMs))
      if (!(hash in live) && Object.keys(live).length >= maxCountersPerBucket) throw new Error(noRoom)
      const counter = step(live[hash], command, nowMs)
      return { state: { ...live, [hash]: counter }, reply: { counter, nowMs } }
    },
    timeoutMs,
    patienceMs,
  })
  const node = gossip.namespace('rate-limit')
  const local = new BoundedMap<string, S>(maxLocalCounters)
  const reports = new RateLimiter({ intervalMs: reportIntervalMs })

  const count = async (key: string, command: C): Promise<Counted<S>> => {
    const digest = createHash('sha256').update(key).digest()
    const id = String(digest.readUInt16BE() % bucketCount)
    const hash = digest.toString('base64', 2, 14)
    let counted: Counted<S>
    try {
      counted = await buckets.dispatch(id, { hash, command })
    } catch (cause) {
      const last = local.get(hash)
      const nowMs = node.clock().wallMs
      counted = { counter: step(last !== undefined && last.endsMs > nowMs ? last : undefined, command, nowMs), nowMs }
      if (reports.tryAcquire(name, node.scheduler.now())) {
        const message = `the rate limit ${show(name)} counts some requests on this node alone, so the cluster may allow too many: ${reasonFor(cause, timeoutMs)}`
        node.report({ kind: 'rate-limit-local', key: name, message })
      }
    }
    local.set(hash, counted.counter)
    return counted
  }
  const close = (): Promise<void> => buckets.close()
  return { count, ready: () => buckets.ready(), close, [Symbol.asyncDispose]: close }
}
