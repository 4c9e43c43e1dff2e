import { type Observable } from 'rxjs'
import { mapToMany } from '../lib/operators.js'
import { compare, missedGoodbyes, rememberedGeneration } from '../state/digests/comparison.js'
import { declinedNames, type DigestState } from '../state/digests/digest.js'
import { RowList } from '../state/digests/message-budget.js'
import type { MissingDelta } from '../state/digests/missing-delta.js'
import { minUsefulBytes, packDepthFirst, packInOrder } from '../state/digests/scuttle-depth.js'
import { isFetching } from '../state/join-progress.js'
import type {
  Delta,
  DeltasMessage,
  DigestMessage,
  DigestRow,
  Message,
  PullMessage,
  ReplyMessage,
} from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import { envelopeOf, type Outgoing, replyTo } from '../state/routing.js'
import type { Merged } from './incoming-deltas.js'

type AnswerState = DigestState & State<'joining' | 'claim'>

/** Gives each node what its digest or its reply shows it to lack. */
export const answers = (merged$: Observable<Merged>, state: AnswerState): Observable<Outgoing> =>
  merged$.pipe(mapToMany(({ message, origin }) => answersTo(state, message).map((answer) => replyTo(origin, answer))))

const answersTo = (state: AnswerState, message: Merged['message']): Message[] => {
  if (message.type === 'digest') return [...goodbyesFor(state, message.rows), replyToDigest(state, message)]
  if (message.type === 'reply') return deltasMessage(state, pack(state, compare(state, message).missing, 0))
  return message.type === 'deltas' && message.pull === undefined ? goodbyesFor(state, message.deltas) : []
}

/** Tells the initiator what it lacks, and requests what this node lacks. */
const replyToDigest = (state: AnswerState, digest: DigestMessage): ReplyMessage => {
  const { peers, sizes, budget, joining } = state
  const { requests, newer, missing } = compare(state, digest)
  const list = new RowList(sizes)
  list.addAll([...requests, ...newer], budget.digestBytes)
  const declined = declinedNames(state)
  const remembered = rememberedGeneration(digest, peers)
  const usedBytes = list.bytes + declined.bytes + (remembered === undefined ? 0 : sizes.deltaHeader(remembered))
  const deltas = pack(state, missing, usedBytes)
  return {
    type: 'reply',
    ...envelopeOf(state),
    exchange: digest.exchange,
    isJoining: joining.hasJoined ? undefined : true,
    declined: declined.names,
    rows: list.rows,
    deltas: remembered === undefined ? deltas : [remembered, ...deltas],
  }
}

/** The deltas for one message of the answer to a pull, with at least one write. A pull of this node's own writes makes room for those that wait. */
export const deltasForPull = (state: AnswerState & State<'writes'>, { windowBytes, rows }: PullMessage): Delta[] => {
  const { own, writes, sizes, budget } = state
  const ownRow = rows.find(({ name, generation }) => name === own.name && generation === own.generation)
  if (ownRow !== undefined) writes.fillWindow(ownRow.maxVersion, Math.min(windowBytes, budget.bytes))
  const missing = withoutSecrets(state, compare(state, { rows }).missing)
  return packInOrder(missing, Math.min(budget.bytes, Math.max(windowBytes, minUsefulBytes(missing[0], sizes))), state)
}

const goodbyesFor = (state: AnswerState, heard: readonly (DigestRow | Delta)[]): DeltasMessage[] => {
  const { peers, now, sizes, budget } = state
  let freeBytes = budget.bytes
  const fits = (goodbye: Delta): boolean => (freeBytes -= sizes.deltaHeader(goodbye)) >= 0
  return deltasMessage(state, missedGoodbyes(heard, peers, now.monotonicMs).filter(fits))
}

const deltasMessage = (state: State<'own'>, deltas: readonly Delta[]): DeltasMessage[] =>
  deltas.length === 0 ? [] : [{ type: 'deltas', ...envelopeOf(state), deltas }]

/** Packs deltas into the rest of a message. */
const pack = (state: AnswerState, missing: readonly MissingDelta[], usedBytes: number): Delta[] =>
  missing.length === 0 ? [] : packDepthFirst(withoutSecrets(state, missing), state.budget.bytes - usedBytes, state)

/** This node keeps its own state to itself while its name is contested, and does not introduce itself while it fetches the cluster's. */
const withoutSecrets = (state: AnswerState, missing: readonly MissingDelta[]): MissingDelta[] =>
  missing.filter(
    ({ peer, isUnknownPeer }) =>
      peer !== state.own || (state.claim.holder === undefined && !(isUnknownPeer === true && isFetching(state))),
  )
