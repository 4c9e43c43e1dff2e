import { onEach, type Reader, readerOf } from './reader.js'
import { rules } from './rules.js'
import { describeLife, hasBeenReady, isEnding, type Life, serves, type Truth } from './truth.js'

/** Checks `owner$`, `owner` and `owners`, with and without a role. */
export const watchOwners = (truth: Truth, life: Life): void => {
  const { gossip } = life.process
  for (const role of [undefined, 'worker']) {
    const reader = readerOf(truth, life, `the owners with the role ${role}`)
    for (const key of ['a', 'b', 'c']) {
      onEach(reader, gossip.owner$(key, { role }), (name) => {
        if (name !== gossip.owner(key, { role })) reader.violate(rules.getters, 'owner$ differs from owner')
        if (name !== undefined) checkOwner(reader, name, role)
      })
    }
    onEach(reader, gossip.members$, () => {
      for (const name of gossip.owners('a', { role })) checkOwner(reader, name, role)
    })
  }
}

const checkOwner = ({ truth, life, violate }: Reader, name: string, role: string | undefined): void => {
  const owner = truth.lifeOf(name, life.process.gossip.members.get(name)?.generation)
  if (owner === undefined) return violate(rules.getters, `${name} isn't in members`)
  if (!serves(owner, role)) violate(rules.ownerRole, describeLife(owner))
  if (!hasBeenReady(owner)) violate(rules.ownerReady, describeLife(owner))
}

/** Checks `isReady$`, and what the node knows when it first becomes ready. */
export const watchReadiness = (truth: Truth, life: Life): void => {
  const { gossip } = life.process
  const reader = readerOf(truth, life, 'isReady$')
  let wasReady = false
  onEach(reader, gossip.isReady$, (isReady) => {
    if (isReady !== gossip.isReady) reader.violate(rules.getters, 'it differs from isReady')
    const mustWait = life.isStandingDown || isEnding(life) || life.pendingWork > 0
    if (isReady ? mustWait : wasReady && !mustWait) reader.violate(rules.isReady, `it emits ${isReady}`)
    if (isReady && !wasReady && truth.isCalm) checkSettledMembers(reader)
    wasReady ||= isReady
  })
}

const checkSettledMembers = ({ truth, life, violate }: Reader): void => {
  for (const other of truth.settledBefore(life)) {
    const { id, name } = other.process
    truth.history.count('settled members checked')
    const missing = other.startKeys.filter(
      (key) => truth.writeOf(life.process.gossip.value(name, key))?.writer !== other,
    )
    if (missing.length > 0) violate(rules.ready, `${id} lacks ${missing.length} keys, such as ${missing[0]}`)
  }
}
