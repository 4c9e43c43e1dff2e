import type { MembershipEvent } from 'grapevine-rx'
import { lives as transitions } from '../../../fault-simulation/checkers/membership-events.js'
import { checkDescription } from './members.js'
import { onEach, readerOf } from './reader.js'
import { rules } from './rules.js'
import type { Life, Truth } from './truth.js'

/** Checks `membership$` and `failures$`. */
export const watchEvents = (truth: Truth, life: Life): void => {
  const { gossip } = life.process
  const reader = readerOf(truth, life, 'membership$')
  const latest = new Map<string, MembershipEvent>()
  let unreportedFailures = 0
  onEach(reader, gossip.membership$, (event) => {
    const { kind, peer, generation } = event
    const subject = truth.lifeOf(peer, generation)
    if (subject === undefined) return reader.violate(rules.process, `${peer} ${kind} in generation ${generation}`)
    const { id, wasKilled } = subject.process
    truth.history.count(`events: ${kind}`)
    const before = latest.get(peer)
    latest.set(peer, event)
    if (!mayFollow(event, before)) reader.violate(rules.events, `${id} ${kind} after ${before?.kind}`)
    // The step that caused the event may also have replaced the process.
    const view = gossip.peers.get(peer)
    const isReflected = kind === 'forgotten' ? view?.generation !== generation : (view?.generation ?? 0) >= generation
    if (!isReflected) reader.violate(rules.events, `${id} ${kind}, but peers has generation ${view?.generation}`)
    if (view?.generation === generation) checkDescription(reader, subject, view)
    if (kind !== 'failed') return
    unreportedFailures += 1
    if (truth.isCalm && !wasKilled) reader.violate(rules.failed, `${id} failed, but wasn't killed`)
  })
  onEach(reader, gossip.failures$, ({ peer }) => {
    unreportedFailures -= 1
    if (unreportedFailures < 0) reader.violate(rules.events, `only failures$ says that ${peer} failed`)
  })
}

const mayFollow = ({ kind, generation }: MembershipEvent, before: MembershipEvent | undefined): boolean => {
  if (!transitions[kind].from.includes(before && transitions[before.kind].to)) return false
  if (before === undefined) return true
  if (kind === 'joined') return generation >= before.generation
  return kind === 'restarted' ? generation > before.generation : generation === before.generation
}
