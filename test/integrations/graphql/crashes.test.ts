import type { Gossip } from 'grapevine-rx'
import { createPubSub } from 'grapevine-rx/graphql'
import { SimulatedCluster } from 'grapevine-rx/testing'
import type { GraphQLError } from 'graphql'

let cluster: SimulatedCluster
let outcome: unknown

/** Starts a node with an open subscription, and a node called `other`. */
const start = async (createOther: (gossip: Gossip) => unknown): Promise<void> => {
  cluster = new SimulatedCluster({ link: { latencyMs: 2 } })
  const reader = createPubSub(cluster.start('reader'))
  createOther(cluster.prepare('other'))
  cluster.run('other')
  await cluster.advanceByAsync(5000)
  outcome = 'open'
  reader
    .asyncIterableIterator<{ text: string }>('posted')
    .next()
    .then(({ value }) => (value as { text: string }).text)
    .catch((error: unknown) => {
      outcome = (error as GraphQLError).extensions.code
    })
}

const outcomeLater = async (): Promise<unknown> => {
  await cluster.advanceByAsync(40_000)
  return outcome
}

describe.each<[string, () => unknown]>([
  ['crashes', () => cluster.crash('other')],
  ['crashes and restarts', () => cluster.restart('other')],
  ['is cut off', () => cluster.network.partition(['other'])],
])('if another process %s, a subscription', (_, fault) => {
  test('ends if that process had a PubSub', async () => {
    await start(createPubSub)
    fault()
    expect(await outcomeLater()).toBe('MISSED_EVENTS')
  })

  test('ends if that process created its PubSub after it became ready', async () => {
    await start(() => undefined)
    await cluster.settle(createPubSub(cluster.gossip('other')).ready())
    fault()
    expect(await outcomeLater()).toBe('MISSED_EVENTS')
  })

  test('stays open if that process never had a PubSub', async () => {
    await start(() => undefined)
    fault()
    expect(await outcomeLater()).toBe('open')
  })
})

test('a subscription stays open if a publisher leaves gracefully', async () => {
  await start((gossip) => createPubSub(gossip).publish('liked', 1))
  cluster.leave('other')
  expect(await outcomeLater()).toBe('open')
})
