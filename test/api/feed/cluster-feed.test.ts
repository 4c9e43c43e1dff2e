import * as t from 'io-ts'
import { type ClusterFeedMessage, clusterFeed } from '../../../src/index.js'
import { SimulatedCluster } from '../../../src/testing/index.js'

const twoNodes = () => {
  const cluster = new SimulatedCluster({ seed: 1 })
  const [a, b] = cluster.startMany(['a', 'b'])
  a.set('load', 1)
  b.set('load', 2)
  b.set('secret', 'x')
  cluster.advanceBy(5000)
  const messages: ClusterFeedMessage[] = []
  let isComplete = false
  clusterFeed(a, { keys: ['load'] }, cluster.scheduler).subscribe({
    next: (message) => messages.push(message),
    complete: () => (isComplete = true),
  })
  return { cluster, a, b, messages, isComplete: () => isComplete }
}

const shown = ({ kind, members }: ClusterFeedMessage) => [kind, ...members.map(({ name, values }) => [name, values])]

it('the feed begins with all members and the values of the chosen keys', () => {
  const { messages } = twoNodes()
  expect(messages.map(shown)).toEqual([['all', ['a:7000', { load: 1 }], ['b:7000', { load: 2 }]]])
})

it('the feed sends only changes, including local writes and membership events', () => {
  const { cluster, a, b, messages } = twoNodes()
  b.set('load', 3)
  b.set('secret', 'y')
  cluster.advanceBy(500)
  a.set('load', 4)
  cluster.advanceBy(1500)
  cluster.leave('b')
  cluster.advanceBy(500)
  expect(messages.slice(1).map(shown)).toEqual([
    ['changes', ['b:7000', { load: 3 }]],
    ['changes', ['a:7000', { load: 4 }]],
    ['changes', ['b:7000', { load: 3 }]],
  ])
  expect(messages.at(-1)).toMatchObject({ members: [{ status: 'left' }], events: [{ kind: 'left', peer: 'b:7000' }] })
})

it('the feed sends an empty message after each 10 s of silence, so that the connection stays open', () => {
  const { cluster, messages } = twoNodes()
  cluster.advanceBy(60_000)
  expect(messages.slice(1).map(shown)).toEqual(Array(5).fill(['changes']))
})

it('the feed completes when the node stops', () => {
  const { cluster, a, isComplete } = twoNodes()
  void a.stop()
  cluster.advanceBy(200)
  expect(isComplete()).toBe(true)
})

it('the feed contains the JSON of each value that fits the schema, not the decoded value', () => {
  const isBigInt = (value: unknown): value is bigint => typeof value === 'bigint'
  const offset = new t.Type('bigint', isBigInt, (text) => t.success(BigInt(text as string)), String)
  const cluster = new SimulatedCluster({ options: { schema: { offset } } })
  const [a, b] = cluster.startMany(['a', 'b'])
  const c = cluster.start('c', { options: { schema: { offset: t.string as never } } })
  a.set('offset', 5n)
  b.set('offset', 6n)
  c.set('offset', 'invalid' as never)
  cluster.advanceBy(5000)
  const values: unknown[] = []
  clusterFeed(a, {}, cluster.scheduler).subscribe(({ members }) => values.push(...members.map((one) => one.values)))
  expect(values).toEqual([{ offset: '5' }, { offset: '6' }, {}])
})
