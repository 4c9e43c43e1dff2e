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

/** What a node makes its verdicts with, and what it learns by. */
export const membershipOf = ({ context, peers }: Parts) => {
  const news = new Dissemination(context, peers)
  const backoff = new SuspicionBackoff(context.settings.roundIntervalMs)
  const suspicions = new Suspicions(context, peers, news, backoff)
  const learning = new StateMerger(context, peers, new Deadlines(), news, suspicions)
  const exchange = new Exchange(context, peers, learning, makeIdentity(context), new Seeds([], 1000, 1000))
  const indirectProbes = new IndirectProbes(context, peers, exchange, backoff)
  const partners = new ActiveView(context, peers)
  const detector = new FailureDetector(context, peers, exchange, partners, indirectProbes, suspicions, backoff)
  return { news, suspicions, learning, exchange, indirectProbes, partners, detector, backoff }
}

/** What was sent since this was last called: to whom, and the message. */
export const takeSent = ({ effects }: Parts) =>
  effects.splice(0).flatMap((effect) => (effect.kind === 'send' ? [{ to: effect.to.host, said: effect.message }] : []))

/** The same of news alone. */
export const takeRumor = (parts: Parts): { to: string; said: RumorMessage }[] =>
  takeSent(parts).flatMap(({ to, said }) => (said.type === 'rumor' ? [{ to, said }] : []))

/** The connection over which a message arrives. Replies show up as effects. */
export const channel = { from: 'p:1', reply: (): void => undefined }
