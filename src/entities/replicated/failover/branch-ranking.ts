/** Which branch wins the conflicts of a merge: the one whose side kept a quorum of the last common replica set. */
import type { Process } from '../../cluster/replica-set.js'
import type { Fork, Head, Source, Vote } from '../rpcs.js'

/** The newest replica of one branch, with the history of its side of a partition. */
interface Side {
  readonly head: Head
  readonly forks: readonly Fork[]
  /** Whether a quorum of the side's current replica set still follows it. */
  readonly hasQuorum: boolean
}

/** Gives each head the number of branches that it wins against. The highest rank comes first. */
export const rankBranches = (heads: readonly Head[], votes: ReadonlyMap<Process, Vote>): Source[] => {
  const sides = heads.map((head) => sideOf(head, votes))
  const rankOf = (side: Side): number =>
    sides.filter((other) => quorumLostInEpoch(side, other) > quorumLostInEpoch(other, side)).length
  return sides.map((side) => ({ ...side.head, rank: rankOf(side) })).sort((a, b) => b.rank - a.rank)
}

/** The replica reports which voters it has lost, because a proposer that has just returned may reach only some of them. */
const sideOf = (head: Head, votes: ReadonlyMap<Process, Vote>): Side => {
  const { config, lostVoters = [] } = votes.get(head.process) ?? {}
  const { replicaSet = [], forks = [] } = config ?? {}
  const hasMovedOn = (voter: Process): boolean => (votes.get(voter)?.config?.epoch ?? 0) > head.epoch
  const followers = replicaSet.filter((voter) => !lostVoters.includes(voter) && !hasMovedOn(voter))
  return { head, forks, hasQuorum: 2 * followers.length > replicaSet.length }
}

/**
 * The epoch of the first configuration whose quorum a side has lost since it parted from the other side, or `Infinity`.
 * If both sides lost the quorum of their last common configuration, both get the same epoch.
 */
const quorumLostInEpoch = ({ head, forks, hasQuorum }: Side, other: Side): number => {
  const areShared = forks.map(({ branch }) => other.forks.some((fork) => fork.branch === branch))
  const firstOwnFork = forks[areShared.lastIndexOf(true) + 1]
  return firstOwnFork?.fromEpoch ?? (hasQuorum ? Infinity : head.epoch)
}
