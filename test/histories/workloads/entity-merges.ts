/**
 * Entities in memory whose quorum timeout is shorter than most partitions, so an isolated process keeps working and is
 * merged later. Each entity is a list of unique tokens. Use it with `--fault partition`.
 */
import { createEntities, replicatedMemory } from 'grapevine-rx/entities'
import { takeUntil } from 'rxjs'
import type { History, Process } from '../history.js'
import type { Workload } from '../workload.js'
import { isLate } from './auctions.js'

type List = readonly number[]

interface Commit {
  readonly process: Process
  readonly id: string
  readonly token: number
  readonly atMs: number
}

const ids = Array.from({ length: 24 }, (_, i) => `list-${i}`)
const commands = { append: (list: List, token: number) => ({ state: [...list, token] }) }

export const entityMerges: Workload = {
  name: 'entity-merges',
  actEveryMs: 250,
  settleMs: 60_000,
  begin: (history) => {
    const store = replicatedMemory(history.plan.fault.kind === 'partition' ? { quorumTimeoutMs: 4000 } : {})
    const commits: Commit[] = []
    const seen = new Map<Process, Map<string, List>>()
    let lastToken = 0
    return {
      start: (process) => {
        const lists = createEntities(process.gossip, 'merged', { store, initial: [] as List, commands })
        const states = new Map<string, List>()
        seen.set(process, states)
        for (const id of ids) {
          const states$ = lists.state$(id).pipe(takeUntil(process.ended$))
          states$.subscribe((list = []) => states.set(id, list))
        }
        const act = (): void => {
          lastToken += 1
          const command = { process, id: history.dice.one(ids), token: lastToken }
          lists.dispatch(command.id, 'append', command.token).then(
            () => commits.push({ ...command, atMs: history.nowMs }),
            (error: unknown) => isLate(error) || history.violate('a command is committed or times out', String(error)),
          )
        }
        return { ready: lists.ready(), act }
      },
      check: () => {
        for (const id of ids) {
          const [final, ...others] = history.running.map((process) => seen.get(process)?.get(id))
          if (final === undefined || others.some((list) => list?.join() !== final.join()))
            history.violate('all branches are merged', id)
          for (const commit of commits)
            if (commit.id === id && !final?.includes(commit.token)) checkLoss(history, commit)
        }
        history.count('committed commands', commits.length)
      },
    }
  },
}

const checkLoss = (history: History, { process, id, token, atMs }: Commit): void => {
  const { fault, processes } = history
  const detail = `${process.id}, ${id} ← ${token} at ${atMs} ms`
  const isIsolated = ({ host }: Process): boolean =>
    fault?.kind === 'partition' && fault.victims.some((victim) => victim.host === host)
  const withoutQuorum = processes.filter(hasServedWithoutQuorum)
  if (withoutQuorum.length === 0) history.violate('each loss is reported', detail)
  else if (!withoutQuorum.every(isIsolated)) history.count('commands lost after the larger side lacked a quorum')
  else if (isIsolated(process) && atMs >= fault!.fromMs) history.count('commands lost on the isolated side')
  else history.violate('the side with a quorum keeps its commands', detail)
}

const hasServedWithoutQuorum = ({ diagnostics }: Process): boolean =>
  diagnostics.some(({ kind, message }) => kind === 'entities-lost' && /do not answer|have restarted/.test(message))
