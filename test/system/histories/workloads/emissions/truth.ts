import type { StatusDetails } from 'grapevine-rx'
import type { History, Process } from '../../history.js'
import { isClockFault } from '../../plan.js'
import type { Item } from '../streams/source.js'

/** How long a fault's effects may last: the guarantees' 25 s, plus a margin. */
const aftermathMs = 30_000

/** How long a process must have known the members before a new node must know it. */
const settledAfterMs = 3000

/** A member's readiness. Each stand-down has a unique name, so it's a state of its own. */
export type Flags = 'starting' | 'ready' | 'draining' | `standing down for ${string}`

/** What a process really was and did. */
export interface Life {
  readonly process: Process
  readonly roles: readonly string[]
  readonly zone: string
  /** A process raises its generation if an earlier one with its name had a faster clock. */
  readonly generations: Set<number>
  readonly phases: Flags[]
  /** The keys that it set before `start`. It may overwrite them, but never deletes them. */
  readonly startKeys: string[]
  knowsMembersMs: number
  isStandingDown: boolean
  /** The number of the workload's own `delayReady` tasks that haven't finished. */
  pendingWork: number
}

/** A write to a node's key or to a presence entry. */
export interface Write {
  /** The index in `Truth.writes`, which is also the id of the written item. */
  readonly id: number
  readonly writer: Life
  readonly key: string
  /** Whether the writer has deleted the key since. */
  isDeleted: boolean
}

/** The record that emissions are compared with. */
export class Truth {
  readonly lives: Life[] = []
  readonly writes: Write[] = []

  constructor(readonly history: History) {}

  /** Starts recording a process. Call this before subscribing any check, so that the record is updated first. */
  follow(process: Process, { roles, zone }: Pick<Life, 'roles' | 'zone'>): Life {
    const { gossip, name } = process
    const life: Life = {
      process,
      roles,
      zone,
      generations: new Set(),
      phases: [],
      startKeys: [],
      knowsMembersMs: Infinity,
      isStandingDown: false,
      pendingWork: 0,
    }
    this.lives.push(life)
    gossip.statusDetails$.subscribe((details) => {
      if (details.status !== 'idle' && details.status !== 'stopped') life.phases.push(phaseOf(details))
    })
    gossip.members$.subscribe((members) => {
      const own = members.get(name)
      if (own !== undefined) life.generations.add(own.generation)
    })
    gossip.membersKnown$.subscribe(() => {
      life.knowsMembersMs = this.history.nowMs
    })
    return life
  }

  /** Records a write, and returns the item to write. */
  write(writer: Life, key: string): Item {
    const id = this.writes.length
    this.writes.push({ id, writer, key, isDeleted: false })
    return { id: String(id), tags: [] }
  }

  noteDeletion(writer: Life, key: string): void {
    for (const write of this.writes) if (write.writer === writer && write.key === key) write.isDeleted = true
  }

  writeOf(value: unknown): Write | undefined {
    return this.writes[Number((value as Item | undefined)?.id)]
  }

  lifeOf(name: string, generation: number | undefined): Life | undefined {
    return this.lives.findLast(({ process, generations }) => process.name === name && generations.has(generation ?? 0))
  }

  /** Whether no fault can still delay or lose messages. Kills and wrong clocks excuse nothing. */
  get isCalm(): boolean {
    const { fault, nowMs } = this.history
    if (fault === undefined || isClockFault(fault.kind) || fault.kind === 'crash' || fault.kind === 'restart')
      return true
    return nowMs > fault.untilMs + aftermathMs
  }

  /** Returns the processes that are staying, and knew the members well before the reader started. */
  settledBefore({ process: reader }: Life): Life[] {
    return this.lives.filter((life) => !isEnding(life) && life.knowsMembersMs < reader.startMs - settledAfterMs)
  }
}

const phaseOf = ({ status, standDowns }: StatusDetails): Flags => {
  if (status === 'draining') return 'draining'
  if (standDowns !== undefined) return `standing down for ${standDowns.join()}`
  return status === 'ready' ? 'ready' : 'starting'
}

export const hasBeenReady = ({ phases }: Life): boolean => phases.includes('ready')

export const isEnding = ({ process }: Life): boolean => process.wasKilled || process.leaveMs < Infinity

export const serves = ({ roles }: Life, role: string | undefined): boolean =>
  role === undefined ? !roles.includes('tool') : roles.includes(role)

export const describeLife = ({ process, roles, phases }: Life): string =>
  `${process.id} [${roles.join()}] (${[...new Set(phases)].join(', then ')})`
