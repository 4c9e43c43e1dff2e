import { makeIdentity, type Parts } from './context.js'
import { FailureDetector } from '../../../src/core/failure-detection/failure-detector.js'
import { WriteThrottle } from '../../../src/core/state/own/write-throttle.js'
import { IndirectProbes } from '../../../src/core/detection/indirect-probes.js'
import { StateMerger } from '../../../src/core/replication/merge.js'
import { ActiveView } from '../../../src/core/rounds/active-view.js'
import type { Address } from '../../../src/core/lib/address.js'
import { Joining } from '../../../src/core/joining/joining.js'
import { Seeds } from '../../../src/core/state/peers/seeds.js'
import { SuspicionBackoff, Suspicions } from '../../../src/core/detection/suspicions.js'
import type { RumorMessage } from '../../../src/core/state/messages/message.js'
import { Dissemination } from '../../../src/core/replication/rumors.js'
import { Exchange } from '../../../src/core/rounds/exchange.js'
import { Deadlines } from '../../../src/core/state/maps/deadlines.js'

/** Seeds at these addresses. */
export const seedsAt = (addresses: readonly Address[], ...settings: ConstructorParameters<typeof Seeds>): Seeds => {
  const seeds = new Seeds(...settings)
  seeds.replace(addresses, 0)
  return seeds
}

/** What an exchange needs to know about its node. Without seeds, the node has joined. */
export const joiningOf = ({ context, peers }: Pick<Parts, 'context' | 'peers'>, addresses: readonly Address[] = []) => {
  const identity = makeIdentity(context)
  const seeds = seedsAt(addresses, 1000, 1000)
  return { identity, seeds, joining: new Joining(context, peers, seeds, identity.claim) }
}

/** Connects the failure detector, the dissemination and the exchange of one node. */
export const membershipOf = ({ context, peers }: Parts) => {
  const dissemination = new Dissemination(context, peers, new WriteThrottle(context))
  const backoff = new SuspicionBackoff(context.settings.roundIntervalMs)
  const suspicions = new Suspicions(context, peers, dissemination, backoff)
  const merger = new StateMerger(context, peers, new Deadlines(), dissemination, suspicions)
  const { identity, seeds, joining } = joiningOf({ context, peers })
  const exchange = new Exchange(context, peers, merger, identity, seeds, joining)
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
