import type { Generation } from './generation.js'
import type { PeerName } from './messages/message.js'
import type { PeerTable } from './peers/peer-table.js'
import type { Replica } from './peers/replica.js'

/**
 * The phases of a join.
 *
 * - `joining`: we're looking for the cluster, or copying its values. Replies tell us whom we're joining through.
 * - `awaiting-members`: we've joined, but a seed has just started, so there may be running members that we don't know.
 * - `joined`: we know the running members and have their values.
 *
 * | from             | to               | when                                               | method           |
 * | ---------------- | ---------------- | -------------------------------------------------- | ---------------- |
 * | joining          | either later one | we've copied the cluster's state from a member     | `foundCluster`   |
 * | joining          | either later one | we've ruled out a running cluster                  | `bootstrapped`   |
 * | joining          | either later one | we're an observer, and have read our first view    | `readFirstView`  |
 * | awaiting-members | joined           | the wait is over, and we've copied the new members | `learnedMembers` |
 *
 * `member` is the last fully joined member that replied to us. `membersDueMs` is when the running members should have
 * contacted their seed, in awake time. While we're joining, it's only set if that member is itself waiting for them.
 *
 * Searching for seeds and fetching values aren't phases, because they depend on which peers are alive. See
 * `join-progress.ts`.
 */
type Phase =
  | {
      readonly kind: 'joining'
      readonly hasReply: boolean
      readonly member: PeerName | undefined
      readonly membersDueMs: number | undefined
    }
  | { readonly kind: 'awaiting-members'; readonly member: PeerName | undefined; readonly membersDueMs: number }
  | { readonly kind: 'joined' }

/** Tracks which phase of joining this node is in, and which peers' values it needs to finish that phase. */
export class JoinPhases {
  #phase: Phase = { kind: 'joining', hasReply: false, member: undefined, membersDueMs: undefined }
  /** The version that each replica must reach. */
  readonly #goals = new Map<PeerName, { readonly generation: Generation; readonly version: number }>()

  get hasJoined(): boolean {
    return this.#phase.kind !== 'joining'
  }

  get knowsMembers(): boolean {
    return this.#phase.kind === 'joined'
  }

  /** Whether we're joining and no node has replied yet. */
  get lacksReply(): boolean {
    return this.#phase.kind === 'joining' && !this.#phase.hasReply
  }

  /** The member that we're joining through. `undefined` once we know the members. */
  get member(): PeerName | undefined {
    return this.#phase.kind === 'joined' ? undefined : this.#phase.member
  }

  /** When we stop waiting for running members, in awake time. `undefined` unless we've joined and are waiting. */
  get membersDueMs(): number | undefined {
    return this.#phase.kind === 'awaiting-members' ? this.#phase.membersDueMs : undefined
  }

  /** Records a reply from a member that we can join through. `membersDueMs` is set if it's waiting for others. */
  memberReplied(member: PeerName, membersDueMs: number | undefined): void {
    if (this.#phase.kind === 'joining') this.#phase = { kind: 'joining', hasReply: true, member, membersDueMs }
  }

  /** Records a reply from a node that we can't join through, even if we could earlier. */
  joinerReplied(name: PeerName): void {
    if (this.#phase.kind !== 'joining') return
    const { member } = this.#phase
    this.#phase = { ...this.#phase, hasReply: true, member: member === name ? undefined : member }
  }

  foundCluster(): void {
    if (this.#phase.kind === 'joining') this.#join(this.#phase.membersDueMs)
  }

  /** @param membersDueMs `undefined` if there are no running members to wait for. */
  bootstrapped(membersDueMs: number | undefined): void {
    this.#join(membersDueMs)
  }

  /** An observer has no deadline for the members. It waits for a view that includes them. */
  readFirstView({ hasAllMembers }: { readonly hasAllMembers: boolean }): void {
    this.#join(hasAllMembers ? undefined : Infinity)
  }

  learnedMembers(): void {
    this.#enter({ kind: 'joined' })
  }

  /** Makes the current phase wait for the versions that we've heard of, unless it's already waiting for that peer. */
  awaitCopies(replicas: readonly Replica[]): void {
    for (const replica of replicas) if (!this.#goals.has(replica.name)) this.#setGoal(replica)
  }

  /** Starts over with a peer that has raised its generation, since we have to copy its values again. */
  peerReplaced(replica: Replica): void {
    if (this.#goals.has(replica.name)) this.#setGoal(replica)
  }

  /** Returns the live peers whose values we still need. */
  awaitedPeers(peers: PeerTable): PeerName[] {
    return [...this.#goals.keys()].filter((name) => this.awaits(peers, name))
  }

  /**
   * Whether the join is still waiting for a live peer's full state. Skips peers we have no room for, since their values
   * would never arrive.
   */
  awaits(peers: PeerTable, name: PeerName): boolean {
    const goal = this.#goals.get(name)
    const replica = goal && peers.get(name)
    if (goal === undefined || replica?.generation !== goal.generation) return false
    return canCatchUp(replica) && replica.wholeVersion < goal.version
  }

  /**
   * Whether the join is still copying a peer's values. If a seed has restarted, this includes the running members that
   * we meet. We don't set goals for them until the wait is over, because a slow one could then delay our join.
   */
  isCopying(peers: PeerTable, name: PeerName): boolean {
    const expectsMembers = this.#phase.kind !== 'joined' && this.#phase.membersDueMs !== undefined
    const replica = expectsMembers ? peers.get(name) : undefined
    return (replica?.wholeVersion === 0 && canCatchUp(replica)) || this.awaits(peers, name)
  }

  #join(membersDueMs: number | undefined): void {
    const { member } = this
    this.#enter(membersDueMs === undefined ? { kind: 'joined' } : { kind: 'awaiting-members', member, membersDueMs })
  }

  #enter(phase: Phase): void {
    this.#phase = phase
    this.#goals.clear()
  }

  #setGoal({ name, generation, heardVersion }: Replica): void {
    this.#goals.set(name, { generation, version: heardVersion })
  }
}

const canCatchUp = ({ status, backPressure }: Replica): boolean => status === 'alive' && backPressure === undefined
