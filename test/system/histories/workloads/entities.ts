/**
 * Each entity is a list to which commands append unique tokens, and the reply is the new length. The final list therefore shows the one
 * order in which the commands were applied, and linearizability needs no search (as in Elle: Kingsbury and Alvaro 2020).
 * `Auctions` adds timers, events and deletions, and `Accounts` adds handlers that are slow or fail.
 */
import {
  type Commands,
  createEntities,
  type DeadLetter,
  type Entities,
  type EntitiesOptions,
} from 'grapevine-rx/entities'
import type { Store } from 'grapevine-rx/storage'
import { memoryStore } from 'grapevine-rx/testing'
import { takeUntil, timer } from 'rxjs'
import type { DatabaseFaults } from '../database-faults.js'
import { isDisturbed } from '../disturbance.js'
import type { History, Process } from '../history.js'
import { isCpuFault } from '../plan.js'
import { recoveryWithinMs } from '../slow-core.js'
import type { Run, Workload } from '../workload.js'
import { accountCommands, Accounts } from './accounts.js'
import { type Auction, auctionCommands, Auctions, initial, isLate } from './auctions.js'
import { type FaultEvidence, EffectChecker, handlerOptions, type Write } from './effect-checker.js'
import { KeyedRetries } from './keyed-retries.js'

type List = readonly number[]

/** A command, or with `token: null` a read. `calledAt` and `returnedAt` are positions in the order of all events, and `Infinity` without a reply. */
interface Operation {
  readonly process: Process
  readonly id: string
  readonly token: number | null
  readonly calledAt: number
  returnedAt: number
  /** By the clock of the history. `settledMs` is `Infinity` until the reply or the error. */
  readonly calledMs: number
  settledMs: number
  length?: number
  /** Its error has said that nothing was applied. */
  isRefused?: boolean
}

/** Lists, auctions and accounts are entities of one type, because a second type would double the time of a history. A list uses only `bids`. */
export const commands = {
  ...auctionCommands,
  ...accountCommands,
  append: (list, { token }: { token: number; attachment: string }) => ({
    state: { ...list, bids: [...list.bids, token] },
    reply: list.bids.length + 1,
  }),
  count: (list) => ({ reply: list.bids.length }),
} satisfies Commands<Auction>

const ids = Array.from({ length: 12 }, (_, i) => `list-${i}`)

/** From a peak on, each `append` fills a batch, and the normal load takes about a quarter of the links. */
const peakAttachment = 'x'.repeat(64 * 1024)
const peakBytesPerSecond = 150_000

/** A command queue refuses commands that would wait for longer than this third of `timeoutMs`. */
const maxBacklogMs = 10_000

const finalReadsWithinMs = 60_000

export const entities: Workload = {
  name: 'entities',
  actEveryMs: 250,
  settleMs: 50_000,
  begin: (history) => {
    const store = memoryStore()
    return runEntities(history, {
      storeFor: () => store,
      create: (process, options) => createEntities<Auction, typeof commands>(process.gossip, 'list', options),
      mayWait: (process, calledMs) => mayWait(history, 'sound', process, calledMs),
    })
  },
}

/** What differs between a healthy store and a failing one. */
export interface Environment extends Pick<FaultEvidence, 'mayWait'> {
  readonly storeFor: (process: Process) => Store
  readonly create: (
    process: Process,
    options: EntitiesOptions<Auction, typeof commands>,
  ) => Entities<Auction, typeof commands>
  /** Whether the database has shown this list without committing it, and has then dropped it. Only a read may have seen it. */
  readonly wasRolledBack?: (list: List) => boolean
  /** Whether a command that was called at this time may fail with `STORE_FAILED` now. */
  readonly mayGiveUp?: (calledMs: number) => boolean
}

/** The application and its checks. */
export const runEntities = (history: History, environment: Environment): Run => {
  const operations: Operation[] = []
  const seen = new Map<Process, Map<string, List>>()
  let events = 0
  let attachment = ''
  const writes: Write[] = []
  const expectLate = (error: unknown): void => {
    if (!isLate(error)) history.violate('a read is answered or times out', String(error))
  }
  const { wasRolledBack = () => false } = environment
  const keyedRetries = new KeyedRetries(history, ids.slice(0, 4))
  const effects = new EffectChecker(history, { mayWait: environment.mayWait, writes })
  const auctions = new Auctions(history, effects, wasRolledBack)
  const accounts = new Accounts(history, effects, environment)
  const clients = new Map<Process, Entities<Auction, typeof commands>>()
  const checkEffects = async (): Promise<void> => {
    const settledMs = history.nowMs
    const client = clients.get(history.running[0]!)!
    const letters: DeadLetter[] = []
    for await (const letter of client.deadLetters.list()) letters.push(letter)
    await accounts.check(client, letters, settledMs)
    effects.check()
  }
  return {
    start: (process) => {
      const { timers, onEvent } = auctions.optionsFor(process)
      const handlers = { ...onEvent, ...accounts.handlersFor(process) }
      const connection = environment.storeFor(process)
      const store: Store = {
        ...connection,
        save: (type, rows) => {
          for (const { id } of rows) writes.push({ id, process, atMs: history.nowMs })
          return connection.save(type, rows)
        },
      }
      const lists = environment.create(process, {
        store,
        initial,
        commands,
        timers,
        onEvent: handlers,
        ...handlerOptions,
      })
      clients.set(process, lists)
      // The application emits an event while it is still starting.
      const warmUp = async (): Promise<void> => {
        await lists.ready()
        accounts.act(lists)
        await timer(1000, process.time).forEach(() => undefined)
      }
      const states = new Map<string, List>()
      seen.set(process, states)
      const see = (id: string, list: List): void => {
        const before = states.get(id) ?? []
        if (!startsWith(list, before) && !wasRolledBack(before))
          history.violate('state$ never goes back', `${process.id} sees ${id} as ${list.join()} after ${before.join()}`)
        if (new Set(list).size < list.length) history.violate('a command is applied once', `${id}: ${list.join()}`)
        states.set(id, list)
      }
      for (const id of ids) {
        const states$ = lists.state$(id).pipe(takeUntil(process.ended$))
        states$.subscribe(({ bids } = initial) => see(id, bids))
      }
      const bid = auctions.start(process, lists)
      const send = async ({ id, token }: Operation): Promise<number> =>
        token === null ? lists.dispatch(id, 'count') : lists.dispatch(id, 'append', { token, attachment })
      const readAndList = async (id: string): Promise<void> => {
        const committed = operations.filter(({ length = 0 }) => length > 0)
        const minLength = Math.max(0, ...committed.map((one) => (one.id === id ? one.length! : 0)))
        const list = (await lists.read(id))?.bids ?? []
        if (list.length < minLength) history.violate('a read has each committed command', `${process.id}, ${id}`)
        history.count('reads')
        if (!history.dice.chance(0.05)) return
        const listed: string[] = []
        for await (const one of lists.ids()) listed.push(one)
        if (new Set(listed).size < listed.length || committed.some((one) => !listed.includes(one.id)))
          history.violate('ids has each entity once', `${process.id}: ${listed.join()}`)
        history.count('lists of ids')
      }
      const act = (): void => {
        accounts.act(lists)
        if (history.dice.chance(0.3)) return bid()
        if (history.dice.chance(0.1)) return void readAndList(history.dice.one(ids)).catch(expectLate)
        if (history.dice.chance(0.15))
          return keyedRetries.act((id, token, options) =>
            lists.dispatch(id, 'append', { token, attachment: '' }, options),
          )
        const id = history.dice.one(ids)
        const token = history.dice.chance(0.75) ? operations.length : null
        const calledMs = history.nowMs
        const operation: Operation = {
          process,
          id,
          token,
          calledAt: events++,
          returnedAt: Infinity,
          calledMs,
          settledMs: Infinity,
        }
        operations.push(operation)
        send(operation).then(
          (length) => {
            Object.assign(operation, { length, returnedAt: events++, settledMs: history.nowMs })
            history.count('committed commands')
            history.trace(process, `${id} ← ${token}: ${length} after ${history.nowMs - calledMs} ms`)
          },
          (error: unknown) => {
            const detail = `${process.id}, ${id}: ${String(error)}`
            if (!isLate(error)) return history.violate('each command is committed', detail)
            operation.settledMs = history.nowMs
            operation.isRefused = error.code !== 'OUTCOME_UNKNOWN'
            history.count(`commands that failed with ${error.code}`)
            if (error.code === 'OVERLOADED' && mayHaveBacklog(history, operation, operations)) return
            if (error.code === 'STORE_FAILED' && environment.mayGiveUp?.(calledMs) === true) return
            if (!process.wasKilled && !environment.mayWait(process, calledMs))
              history.violate('each command is committed', detail)
          },
        )
      }
      return { ready: warmUp(), act }
    },
    beginPeak: () => {
      attachment = peakAttachment
      history.cluster.network.setLinks({ bytesPerSecond: peakBytesPerSecond })
    },
    check: async () => {
      for (const id of ids) {
        const [final, ...others] = history.running.map((process) => seen.get(process)?.get(id))
        if (final === undefined || others.some((list) => list?.join() !== final.join()))
          history.violate('state$ reaches the last state', id)
        for (const [process, states] of seen) {
          const last = states.get(id) ?? []
          if (!startsWith(final ?? [], last) && !wasRolledBack(last))
            history.violate('all nodes see one order', `${process.id}, ${id}`)
        }
        keyedRetries.check(id, final ?? [])
        checkOrder(
          history,
          final ?? [],
          operations.filter((operation) => operation.id === id),
        )
      }
      auctions.check()
      await history.cluster.settle(checkEffects(), finalReadsWithinMs)
      if (history.processes.some(({ diagnostics }) => diagnostics.some(({ kind }) => kind === 'entities-lost')))
        history.violate('no entity is lost', 'a process has reported a loss')
    },
  }
}

/** A process needs no peer to confirm a command. So with a sound database, no partition excuses a timeout. */
export const mayWait = (
  { fault, plan }: History,
  database: DatabaseFaults['kind'],
  process: Process,
  calledMs: number,
): boolean => {
  if (fault === undefined) return false
  if (database === 'failing') return true
  // If its own attempt has failed between them, a command can meet two owners that are gone, and is then given up.
  if (database === 'flaky' && (fault.kind === 'lost machine' || fault.kind === 'partition')) return true
  if (fault.kind === 'peak' && calledMs <= fault.fromMs + plan.fault.durationMs + recoveryWithinMs) return true
  if (calledMs > fault.untilMs) return false
  // On the slowest links, the detour around a cut uses up the 10 s for which a command is retried after a failure of the store.
  if (database === 'flaky' && plan.latencyMs > 80 && (fault.kind === 'cut' || fault.kind === 'one-way cut')) return true
  return isCpuFault(fault.kind)
    ? fault.untilMs > fault.fromMs
    : fault.kind === 'pause' && fault.victims.includes(process)
}

/**
 * A deploy can prolong the overload of a peak. When the core has recovered, a command queue still holds up to 10 s of work.
 * The links stay slow, so handovers can also cause a backlog. That counts only if a command has really waited so long.
 */
const mayHaveBacklog = (
  history: History,
  { process, calledMs }: Operation,
  operations: readonly Operation[],
): boolean => {
  const { fault, processes, nowMs } = history
  if (fault?.kind !== 'peak') return false
  if (isDisturbed(history, [process, process], calledMs)) return true
  const pending = operations.filter((other) => other.process === process && other.settledMs >= nowMs)
  const oldestMs = Math.min(...pending.map((other) => other.calledMs))
  return (
    nowMs - oldestMs > maxBacklogMs && processes.some(({ leaveMs, endMs }) => leaveMs <= nowMs && oldestMs <= endMs)
  )
}

const startsWith = (list: List, start: List): boolean => start.every((token, i) => list[i] === token)

const checkOrder = (history: History, final: List, operations: readonly Operation[]): void => {
  /** A read that saw n tokens lies between the nth command and the next. `NaN` if the operation has no place. */
  const placeOf = ({ token, length = NaN }: Operation): number =>
    token === null ? length + 0.5 : final.indexOf(token) + 1 || NaN
  const placed = operations.map((operation) => ({ operation, place: placeOf(operation) }))
  for (const { operation, place } of placed) {
    const { process, id, token, length, calledAt, returnedAt } = operation
    if (operation.isRefused === true && token !== null && final.includes(token))
      history.violate('a refused command is not applied', `${process.id}, ${id} ← ${token}`)
    if (length === undefined) continue
    const detail = (): string =>
      `${process.id}, ${id} ← ${token}: the reply was ${length}, and the list is ${final.join()}`
    if (token === null ? length > final.length : place !== length)
      history.violate('a committed command keeps its place', detail())
    const isLater = (other: Operation): boolean => other.calledAt > (other.process === process ? calledAt : returnedAt)
    if (placed.some((other) => other.place < place && isLater(other.operation)))
      history.violate('the order agrees with real time and with each caller', detail())
  }
}
