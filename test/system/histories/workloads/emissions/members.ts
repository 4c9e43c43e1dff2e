import type { Peer } from 'grapevine-rx'
import { formatAddress } from '../../../../../src/lib/pure/address.js'
import { simulatedPort } from '../../../../../src/tools/testing/simulated-cluster.js'
import { onEach, type Reader, readerOf } from './reader.js'
import { rules } from './rules.js'
import { describeLife, type Flags, type Life, type Truth } from './truth.js'

/** An entry in a node's or a feed's member list. */
type View = Pick<
  Peer,
  'name' | 'generation' | 'status' | 'roles' | 'zone' | 'isReady' | 'isDraining' | 'standDowns'
> & {
  readonly address: Peer['address'] | string
}

/** What one stream has shown of one process. */
interface Shown {
  /** The earliest phase that later emissions may show, or `undefined` while it has only been shown as starting. */
  phase: number | undefined
  wasReady: boolean
  hasLeft: boolean
}

const flagsOf = ({ isReady, isDraining, standDowns }: View): Flags => {
  if (isReady) return 'ready'
  if (!isDraining) return 'starting'
  return standDowns === undefined ? 'draining' : `standing down for ${standDowns.join()}`
}

/**
 * Returns a check for the successive member lists of one stream.
 *
 * @param lacks Whether a member's key is missing from the values that come with the list.
 */
export const membersCheck = (
  reader: Reader,
  lacks: (name: string, key: string) => boolean,
): ((members: ReadonlyMap<string, View>) => void) => {
  const checked = new WeakSet<View>()
  const shownOf = new Map<Life, Shown>()
  const check = (view: View): void => {
    const { name, generation, status } = view
    const life = reader.truth.lifeOf(name, generation)
    const address = typeof view.address === 'string' ? view.address : formatAddress(view.address)
    if (life === undefined || address !== `${life.process.host}:${simulatedPort}`)
      return reader.violate(rules.process, `${name} is at ${address} in generation ${generation}`)
    const shown = shownOf.getOrInsert(life, { phase: undefined, wasReady: false, hasLeft: false })
    checkDescription(reader, life, view)
    if (status === 'left' ? life.process.leaveMs === Infinity : shown.hasLeft)
      reader.violate(rules.left, `${describeLife(life)} is shown as ${status}`)
    shown.hasLeft ||= status === 'left'
    if (status !== 'alive' || life === reader.life) return
    checkFlags(reader, life, flagsOf(view), shown)
    const missing = view.isReady ? life.startKeys.filter((key) => lacks(name, key)) : []
    if (missing.length > 0)
      reader.violate(rules.startValues, `${life.process.id} lacks ${missing.length} keys, such as ${missing[0]}`)
  }
  return (members) => {
    for (const view of members.values()) {
      if (!checked.has(view)) check(view)
      checked.add(view)
    }
  }
}

export const checkDescription = (reader: Reader, life: Life, { status, roles, zone }: View): void => {
  if (roles.join() === life.roles.join() && zone === life.zone) return
  const peerRule = status === 'alive' ? rules.roles : rules.goneRoles
  const detail = `${describeLife(life)} in ${life.zone} is shown as ${status} with [${roles.join()}] in ${zone}`
  reader.violate(life === reader.life ? rules.ownRoles : peerRule, detail)
}

const checkFlags = (reader: Reader, life: Life, flags: Flags, shown: Shown): void => {
  // Any peer counts as starting until the reader has read its values.
  if (flags === 'starting' && shown.phase === undefined) return
  const phase = life.phases.indexOf(flags, shown.phase)
  if (phase >= 0 && !(flags === 'starting' && shown.wasReady)) {
    shown.phase = phase
    shown.wasReady ||= flags === 'ready'
    return
  }
  const rule = life.phases.includes(flags) ? rules.flagsOrder : rules.flags
  reader.violate(rule, `${describeLife(life)} is shown as ${flags}`)
}

/** Checks `members$` and `peers$`, and the getters inside their subscribers. */
export const watchMembers = (truth: Truth, life: Life): void => {
  const { gossip, name } = life.process
  const reader = readerOf(truth, life, 'members$')
  const check = membersCheck(reader, (member, key) => gossip.value(member, key) === undefined)
  onEach(reader, gossip.members$, (members) => {
    check(members)
    if (members.size > 0 && members !== gossip.members) reader.violate(rules.getters, 'it differs from members')
    const own = members.get(name)
    if (own?.status === 'alive' && own.isReady !== gossip.isReady)
      reader.violate(rules.ownFlags, `its entry has isReady ${own.isReady} while it's ${gossip.status}`)
  })
  const ofPeers = readerOf(truth, life, 'peers$')
  onEach(ofPeers, gossip.peers$, (peers) => {
    if (peers.size > 0 && peers !== gossip.peers) ofPeers.violate(rules.getters, 'it differs from peers')
    if (peers.values().some((view) => view !== gossip.members.get(view.name)))
      ofPeers.violate(rules.getters, 'it differs from members')
  })
}
