import { makeIdentity, type Parts } from './context.js'
import { FailureDetector } from '../../../src/core/failure-detection/failure-detector.js'
import { IndirectProbes } from '../../../src/core/failure-detection/indirect-probes.js'
import { StateMerger } from '../../../src/core/membership/state-merger.js'
import { ActiveView } from '../../../src/core/membership/active-view.js'
import { Seeds } from '../../../src/core/membership/seeds.js'
import { SuspicionBackoff, Suspicions } from '../../../src/core/failure-detection/suspicions.js'
import type { RumorMessage } from '../../../src/core/protocol/message.js'
import { Dissemination } from '../../../src/core/dissemination/dissemination.js'
import { Exchange } from '../../../src/core/anti-entropy/exchange.js'
import { Deadlines } from '../../../src/core/state/deadlines.js'

/** Connects the failure detector, the dissemination and the exchange of one node. */
export const membershipOf = ({ context, peers }: Parts) => {
  const dissemination = new Dissemination(context, peers)
  const backoff = new SuspicionBackoff(context.settings.roundIntervalMs)
  const suspicions = new Suspicions(context, peers, dissemination, backoff)
  const merger = new StateMerger(context, peers, new Deadlines(), dissemination, suspicions)
  const exchange = new Exchange(context, peers, merger, makeIdentity(context), new Seeds([], 1000, 1000))
  const indirectProbes = new IndirectProbes(context, peers, exchange, backoff)
  const partners = new ActiveView(context, peers)
  const detector = new FailureDetector(context, peers, exchange, partners, indirectProbes, suspicions, backoff)
  return { dissemination, suspicions, merger, exchange, indirectProbes, partners, detector, backoff }
}

/** The messages sent since the last call, with their receivers. */
export const takeSent = ({ effects }: Parts) =>
  effects.splice(0).flatMap((effect) => (effect.kind === 'send' ? [{ to: effect.to.host, said: effect.message }] : []))

/** The rumors sent since the last call, with their receivers. */
export const takeRumor = (parts: Parts): { to: string; said: RumorMessage }[] =>
  takeSent(parts).flatMap(({ to, said }) => (said.type === 'rumor' ? [{ to, said }] : []))

/** The connection over which a message arrives. Replies show up as effects. */
export const channel = { from: 'p:1', reply: (): void => undefined }
