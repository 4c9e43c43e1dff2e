import type { DeltaEntry, Message } from '../../../../src/gossip/core/state/messages/message.js'
import type { Ledger } from './ledger.js'
import { type Checker, peersOf, type Step } from './step.js'

type Claim = Pick<DeltaEntry, 'key' | 'version' | 'kind' | 'value'>

/** Checks that every value in a replica, message or update is the one that its owner wrote at that version. */
export const onlyWhatWasWritten = (ledger: Ledger): Checker => {
  const checked = new WeakSet<object>() // entries are immutable, so check each one only once
  const fault = (name: string, generation: number, claim: Claim): string | undefined => {
    if (checked.has(claim)) return undefined
    checked.add(claim)
    const { key, version, kind, value } = claim
    const written = ledger.written(name, generation, version)
    const what = `${name}/${generation} v${version} ${key} as ${kind} ${JSON.stringify(value)}`
    if (written === undefined) return `${what}: never written`
    if (written.key !== key) return `${what}: that version wrote ${written.key}`
    if (kind === 'expired')
      return written.deadlineMs === Infinity && written.kind === 'set' ? `${what}: does not expire` : undefined
    if (written.kind === 'expired') return undefined // recorded after it expired, so the value is unknown
    const same = written.kind === kind && JSON.stringify(written.value) === JSON.stringify(value)
    return same ? undefined : `${what}: written was ${written.kind} ${JSON.stringify(written.value)}`
  }
  return (step) => {
    for (const [name, generation, claims] of claimsOf(step, checked)) {
      for (const claim of claims) {
        const found = fault(name, generation, claim)
        if (found !== undefined) return `${step.node.own.name} has ${found}`
      }
    }
    return undefined
  }
}

type Claims = readonly [name: string, generation: number, claims: Iterable<Claim>]

function* claimsOf(step: Step, checked: WeakSet<object>): Iterable<Claims> {
  const { node, effects } = step
  for (const { replica, entries } of step.skipsScan ? [] : peersOf(step)) {
    const { name, generation } = replica
    if (!checked.has(entries)) yield [name, generation, entries]
    checked.add(entries)
  }
  for (const effect of effects) {
    if (effect.kind === 'send' || effect.kind === 'reply') {
      for (const delta of deltasOf(effect.message)) yield [delta.name, delta.generation, delta.entries]
    } else if (effect.kind === 'update' && effect.update.kind === 'set') {
      const { peer, key, version, value = null } = effect.update
      const generation = node.peers.get(peer)?.generation
      if (generation !== undefined) yield [peer, generation, [{ key, version, kind: 'set', value }]]
    }
  }
}

const deltasOf = (message: Message) => ('deltas' in message ? message.deltas : [])
