/**
 * Each entity is a list to which commands append unique tokens, and the reply is the new length. The final list therefore shows the one
 * order in which the commands were applied, and linearizability needs no search (as in Elle: Kingsbury and Alvaro 2020).
 */
import { createEntities, EntityError } from 'grapevine-rx/entities'
import { takeUntil } from 'rxjs'
import type { History, Process } from '../history.js'
import type { Workload } from '../workload.js'

/** A command, or with `token: null` a read. Its times are positions in the order of all events, and `Infinity` without a reply. */
interface Operation {
  readonly process: Process
  readonly id: string
  readonly token: number | null
  readonly calledAt: number
  returnedAt: number
  length?: number
}

const ids = Array.from({ length: 12 }, (_, i) => `list-${i}`)

export const entities: Workload = {
  name: 'entities',
  actEveryMs: 250,
  settleMs: 90_000,
  // A takeover needs about seven round trips. At 300 ms, this deploy would replace processes faster than their entities can move.
  maxLatencyMs: 80,
  begin: (history) => {
    const operations: Operation[] = []
    const seen = new Map<Process, Map<string, readonly number[]>>()
    let events = 0
    const suspicions: Parameters<History['violate']>[] = []
    const suspect: History['violate'] = (...violation) => suspicions.push(violation)
    return {
      start: (process) => {
        const lists = createEntities(process.gossip, 'list', {
          initial: [] as readonly number[],
          reduce: (list, token: number | null) =>
            token === null ? { reply: list.length } : { state: [...list, token], reply: list.length + 1 },
        })
        const states = new Map<string, readonly number[]>()
        seen.set(process, states)
        for (const id of ids) {
          lists
            .state$(id)
            .pipe(takeUntil(process.ended$))
            .subscribe((list) => {
              if (!startsWith(list, states.get(id) ?? []))
                suspect(
                  'state$ never goes back',
                  `${process.id} sees ${id} as ${list.join()} after ${states.get(id)?.join()}`,
                )
              states.set(id, list)
            })
        }
        const act = (): void => {
          const [id, token] = [history.dice.one(ids), history.dice.chance(0.75) ? operations.length : null]
          const operation: Operation = { process, id, token, calledAt: events++, returnedAt: Infinity }
          const calledMs = history.nowMs
          operations.push(operation)
          lists.dispatch(id, token).then(
            (length) => {
              Object.assign(operation, { length, returnedAt: events++ })
              history.count('confirmed commands')
              history.trace(process, `${id} ← ${token}: ${length} after ${history.nowMs - calledMs} ms`)
            },
            (error: unknown) => {
              const isUnknown = error instanceof EntityError && error.code === 'OUTCOME_UNKNOWN'
              if (isUnknown) history.count('commands with an unknown outcome')
              if (!isUnknown || (process.endMs === Infinity && process.leaveMs === Infinity && !mayWait(history)))
                suspect('each command is confirmed', `${process.id}, ${id}: ${String(error)}`)
            },
          )
        }
        return { ready: lists.ready(), act }
      },
      check: () => {
        for (const id of ids) {
          const lists = [...seen].flatMap(([process, states]) =>
            states.has(id) ? { process, list: states.get(id)! } : [],
          )
          const final = lists.reduce<readonly number[]>(
            (longest, { list }) => (list.length > longest.length ? list : longest),
            [],
          )
          for (const { process, list } of lists)
            if (!startsWith(final, list)) suspect('all nodes see one order', `${process.id}, ${id}`)
          for (const process of history.running)
            if (seen.get(process)?.get(id)?.length !== final.length)
              suspect('state$ reaches the last state', `${process.id}, ${id}`)
          checkOrder(
            suspect,
            final,
            operations.filter((operation) => operation.id === id),
          )
        }
        const has = ({ diagnostics }: Process, ...kinds: string[]): boolean =>
          diagnostics.some(({ kind }) => kinds.includes(kind))
        const isLossReported = history.processes.some((process) => has(process, 'entities-lost', 'entities-conflict'))
        const endedWithCopies = history.processes.filter(
          (process) => process.wasKilled || has(process, 'entities-not-handed-over'),
        )
        if (isLossReported && endedWithCopies.length >= 2 && mayWait(history))
          return history.count('histories with a reported loss of both copies')
        if (isLossReported)
          history.violate('no entity is lost', `${endedWithCopies.length} processes ended with copies`)
        for (const violation of suspicions) history.violate(...violation)
      },
    }
  },
}

/** Only a partition may keep a command waiting for its whole timeout. */
const mayWait = ({ fault }: History): boolean => fault?.kind === 'partition' || fault?.kind === 'pause'

const startsWith = (list: readonly number[], start: readonly number[]): boolean =>
  start.every((token, i) => list[i] === token)

const checkOrder = (suspect: History['violate'], final: readonly number[], operations: readonly Operation[]): void => {
  if (new Set(final).size < final.length) suspect('a command is applied once', final.join())
  /** A read that saw n tokens lies between the nth command and the next. */
  const placeOf = ({ token, length }: Operation): number | undefined =>
    token === null
      ? length === undefined
        ? undefined
        : length + 0.5
      : final.includes(token)
        ? final.indexOf(token) + 1
        : undefined
  const placed = operations.map((operation) => ({ ...operation, place: placeOf(operation) }))
  for (const one of placed) {
    const detail = `${one.process.id}, ${one.id} ← ${one.token}: the reply was ${one.length}, and the list is ${final.join()}`
    if (one.length !== undefined && (one.length > final.length || (one.token !== null && one.place !== one.length)))
      suspect('a confirmed command keeps its place', detail)
    const isOvertaken = (later: (typeof placed)[number]): boolean =>
      (one.returnedAt < later.calledAt ||
        (one.process === later.process && one.length !== undefined && one.calledAt < later.calledAt)) &&
      (later.place ?? Infinity) < (one.place ?? -1)
    if (placed.some(isOvertaken)) suspect('the order agrees with real time and with each caller', detail)
  }
}
