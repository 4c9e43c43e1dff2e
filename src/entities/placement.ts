import { BehaviorSubject, combineLatest, distinctUntilChanged, map, type Observable, type Subscription } from 'rxjs'
import { toolRole } from '../api/ownership.js'
import type { Gossip, Namespace, PeerName } from '../index.js'
import { rankedByScore } from '../lib/rendezvous.js'
import { nameOf, type Process, shardCount } from './protocol.js'

/** What a node publishes for each type. */
type Marker = { readonly id: string; readonly isClosing: boolean }

interface Layout {
  /** The processes that should hold shards, in the order of their names. */
  readonly candidates: readonly Process[]
  /** The owner and the backup of each shard. */
  readonly holders: readonly (readonly Process[])[]
}

export const isSameList = (a: readonly Process[], b: readonly Process[]): boolean =>
  a.length === b.length && a.every((process, i) => process === b[i])

/** Where the shards should be, by this node's view of the cluster. Only their speed depends on this view, and not their safety. */
export class Placement {
  readonly #id = crypto.randomUUID().slice(0, 13)
  readonly #layout = new BehaviorSubject<Layout>({ candidates: [], holders: [] })
  /** The live processes that may hold shards, also those that start or drain. */
  live: readonly Process[] = []

  readonly candidates$ = this.#layout.pipe(map(({ candidates }) => candidates))

  constructor(
    private readonly gossip: Pick<Gossip, 'name' | 'members$'>,
    private readonly keys: Namespace,
    private readonly type: string,
    private readonly role: string | undefined,
  ) {
    keys.set(this.#key, { id: this.#id, isClosing: false } satisfies Marker)
  }

  get self(): Process {
    return `${this.#id} ${this.gossip.name}`
  }

  get candidates(): readonly Process[] {
    return this.#layout.value.candidates
  }

  holdersOf(shard: number): readonly Process[] {
    return this.#layout.value.holders[shard] ?? []
  }

  holdersOf$(shard: number): Observable<readonly Process[]> {
    return this.#layout.pipe(
      map(() => this.holdersOf(shard)),
      distinctUntilChanged(isSameList),
    )
  }

  /** Follows the members and their markers. */
  start(): Subscription {
    const { gossip, keys, role } = this
    return combineLatest([gossip.members$, keys.values$(this.#key)]).subscribe(([members, markers]) => {
      const live = [...members.values()].flatMap(({ name, status, roles, isReady, isDraining }) => {
        const marker = markers.get(name) as Marker | undefined
        const hasRole = role === undefined ? !roles.includes(toolRole) : roles.includes(role)
        if (status !== 'alive' || marker === undefined || !hasRole) return []
        return {
          process: `${marker.id} ${name}`,
          isReady: isReady && !marker.isClosing,
          isEnding: isDraining || marker.isClosing,
        }
      })
      this.live = live.map(({ process }) => process)
      const ready = live.filter(({ isReady }) => isReady)
      // While all processes end, one of them takes everything.
      const chosen = ready.length > 0 ? ready : live.filter(({ isEnding }) => isEnding).slice(0, 1)
      const candidates = chosen.map(({ process }) => process)
      this.#layout.next(isSameList(candidates, this.candidates) ? this.#layout.value : this.#layoutOf(candidates))
    })
  }

  /** Gives up the shards of this process, as draining does. */
  beginToClose(): void {
    this.keys.set(this.#key, { id: this.#id, isClosing: true } satisfies Marker)
  }

  get #key(): string {
    return `process/${this.type}`
  }

  #layoutOf(candidates: readonly Process[]): Layout {
    const byName = new Map<PeerName, Process>(candidates.map((process) => [nameOf(process), process]))
    const holdersOf = (shard: number): Process[] =>
      rankedByScore(`${this.type}/${shard}`, [...byName.keys()])
        .slice(0, 2)
        .flatMap((name) => byName.get(name) ?? [])
    return { candidates, holders: Array.from({ length: shardCount }, (_, shard) => holdersOf(shard)) }
  }
}
