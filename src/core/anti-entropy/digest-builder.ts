import { pickSome } from '../lib/random.js'
import type { PeerTable } from '../membership/peer-table.js'
import type { DigestRow, PeerName } from '../protocol/message.js'
import { digestRowOf } from '../state/peer-state.js'
import type { Replica } from '../state/replica.js'
import type { Context } from '../step.js'
import type { Pulls } from './pulls.js'
import { requestRow, type Digest, fullDigest, partialDigest } from './digest.js'
import { type MessageBudget, RowList } from './message-budget.js'
import {
  type PositionalForm,
  inSections,
  makePositionalDigest,
  withVersionsFingerprint,
  withVersions,
} from './positional/positional-digest.js'
import { LikelyAgreement, type VersionsFingerprint } from './positional/versions-fingerprint.js'

/** The declined peers as a message names them. */
export interface DeclinedNames {
  readonly names: readonly PeerName[] | undefined
  /** An upper bound of the encoded bytes. */
  readonly bytes: number
}

const none: DeclinedNames = { names: undefined, bytes: 0 }

/** A random choice of the declined peers, as many as fit into `budget` bytes. */
export const declinedNames = (
  { sizes, random }: Context,
  declined: readonly PeerName[],
  budget: number,
): DeclinedNames => {
  const names: PeerName[] = []
  let bytes = sizes.names
  for (const name of pickSome(random, declined, declined.length)) {
    if (bytes + sizes.name(name) > budget) break
    names.push(name)
    bytes += sizes.name(name)
  }
  return names.length === 0 ? none : { names, bytes }
}

/**
 * The average number of peers in a section. A reply lists all peers of a section that differs, so their rows must fit
 * into half of a digest. In very small sections, the fingerprints would be longer than the names.
 */
const maxSectionSize = 16
const minSectionSize = 2

/** After this many rounds, nearly all nodes know about a change of the membership list or of versions. */
const settleRounds = { list: 1, versions: 2 } as const

/** Builds the digests of this node: positional ones if the receiver can probably read them, otherwise with names. */
export class DigestBuilder {
  readonly #sameList: LikelyAgreement
  readonly #sameVersions: LikelyAgreement

  constructor(
    private readonly context: Context,
    private readonly peers: PeerTable,
    private readonly budget: MessageBudget,
    private readonly versions: VersionsFingerprint,
    private readonly pulls: Pulls,
  ) {
    const { roundIntervalMs } = context.settings
    this.#sameList = new LikelyAgreement(roundIntervalMs, settleRounds.list)
    this.#sameVersions = new LikelyAgreement(roundIntervalMs, settleRounds.versions)
  }

  /** The shortest digest that other nodes are likely to understand. */
  make(): Digest {
    const { context, peers } = this
    const { membershipList, recentChanges } = peers.store
    const { monotonicMs } = context.now
    const isCommon = this.#sameList.isLikely(membershipList.changedMs, monotonicMs)
    if (membershipList.size < context.settings.positionalDigestMinPeers || !isCommon) return this.makeForOtherLists()
    const isSame = this.#sameVersions.isLikely(Math.max(recentChanges.lastMs, context.own.changedMs), monotonicMs)
    if (!isSame) return this.makeWithVersions()
    return this.#positional(withVersionsFingerprint(this.versions.value))
  }

  /** A digest for nodes with the same membership list but different versions. */
  makeWithVersions(): Digest {
    return this.#positional(withVersions)
  }

  /** A digest for nodes with another membership list: with names if all fit, and otherwise with sections. */
  makeForOtherLists(): Digest {
    const { context, peers } = this
    const digestBytes = this.#digestBytes
    return this.#trackCoverage(
      fullDigest(context, peers, digestBytes) ?? this.#makePartial(context, peers, digestBytes),
    )
  }

  #makePartial(context: Context, peers: PeerTable, digestBytes: number): Digest {
    const { own, now, sizes, settings } = context
    const { size } = peers.store.membershipList
    const rowsBytes = (digestBytes - sizes.positional - sizes.sections) / 2
    const sectionSize = Math.min(maxSectionSize, Math.floor(rowsBytes / sizes.row(digestRowOf(own, now.monotonicMs))))
    if (size < settings.positionalDigestMinPeers || sectionSize < minSectionSize)
      return partialDigest(context, peers, digestBytes)
    const sections = 2 ** Math.max(0, Math.ceil(Math.log2(size / sectionSize)))
    return makePositionalDigest(context, peers, digestBytes, inSections(sections))
  }

  /** A digest that requests these rows, and the peers that are known by name only; `undefined` if there are none. */
  makeRequest(more: readonly DigestRow[]): Digest | undefined {
    const { own, now } = this.context
    const listed = new Set(more.map(({ name }) => name))
    const unlisted = this.peers.takeRequested().filter((name) => !listed.has(name))
    const requests = [...more, ...unlisted.map(requestRow)]
    return requests.length === 0
      ? undefined
      : this.#withDeclined(this.#of([...requests, digestRowOf(own, now.monotonicMs)]))
  }

  /** A digest of this node and these peers. It requests their state even if it did not fit before. */
  makeOf(replicas: readonly Replica[]): Digest {
    const { own, now } = this.context
    return this.#of([own, ...replicas].map((state) => digestRowOf(state, now.monotonicMs)))
  }

  /** A digest that only asks for an ack. */
  makeProbe(replica: Replica): Digest {
    return this.#withDeclined(this.makeOf([replica]))
  }

  /**
   * The peers whose writes other nodes are not to send: this node has no capacity for them, or is pulling them.
   *
   * @param rows If given, only peers in these rows are named.
   */
  declined(rows?: readonly DigestRow[]): DeclinedNames {
    const { context, budget } = this
    const listed = [...this.#declinedPeers].filter(
      (name) => rows === undefined || rows.some((row) => row.name === name),
    )
    return declinedNames(context, listed, budget.declinedBytes)
  }

  /** Records whether another node could read a positional digest. */
  learnSameList(isRead: boolean): void {
    this.#learn(this.#sameList, isRead)
  }

  /** Records whether another node had the same versions as this one. */
  learnSameVersions(isSame: boolean): void {
    this.#learn(this.#sameVersions, isSame)
  }

  get #declinedPeers(): ReadonlySet<PeerName> {
    const { context, peers, pulls } = this
    return new Set([...peers.backPressure.declinedPeers(context.now.monotonicMs), ...pulls.underWay])
  }

  get #digestBytes(): number {
    return this.#declinedPeers.size > 0 ? this.budget.digestBytesBesideNames : this.budget.digestBytes
  }

  #learn(agreement: LikelyAgreement, isCommon: boolean): void {
    if (isCommon) agreement.agreed()
    else agreement.disagreed(this.context.now.monotonicMs)
  }

  #positional(form: PositionalForm): Digest {
    return this.#trackCoverage(makePositionalDigest(this.context, this.peers, this.#digestBytes, form))
  }

  #of(rows: readonly DigestRow[]): Digest {
    const list = new RowList(this.context.sizes)
    list.addAll(rows, this.#digestBytes)
    return { complete: false, rows: list.rows, peers: list.rows.length }
  }

  /** Adds the names of the declined peers among the rows. */
  #withDeclined({ complete, rows, peers }: Digest): Digest {
    const { names: declined } = this.declined(rows)
    return { complete, rows, declined, peers }
  }

  /** Records the share of the peers that a digest covers, and adds the names of the declined peers. */
  #trackCoverage({ complete, rows, positional, peers }: Digest): Digest {
    const { coverage, now } = this.context
    const share = complete ? 1 : Math.min(1, Math.max(1, peers) / this.peers.store.membershipList.size)
    coverage.record(share, now.monotonicMs)
    const { names: declined } = this.declined()
    return { complete, rows, positional, declined, peers }
  }
}
