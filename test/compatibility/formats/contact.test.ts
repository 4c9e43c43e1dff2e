import { type Diagnostic, watchContact } from '../../../src/gossip/index.js'
import { contactFormat } from '../../../src/gossip/node/contact/roster.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'
import { goldenExamples } from './golden.js'

const twoNodes = () => {
  const cluster = new SimulatedCluster()
  const [a, b] = cluster.startMany(['a', 'b'])
  cluster.advanceBy(5000)
  return { cluster, a, b }
}

test('a watcher publishes the golden roster', () => {
  const { cluster, a, b } = twoNodes()
  watchContact(a)
  cluster.advanceBy(2000)
  expect(b.namespace('contact').value(a.name, 'roster')).toEqual(goldenExamples(contactFormat)['roster'])
})

test.each([
  { format: 2, epoch: 9, voters: ['x', 'y', 'z'] },
  { format: 1, epoch: '9', voters: ['x', 'y', 'z'] },
  { format: 1, epoch: 9, voters: [1, 2, 3] },
  null,
])("a watcher reports a peer's unreadable roster, and doesn't adopt it: %j", (roster) => {
  const { cluster, a, b } = twoNodes()
  const reports: Diagnostic[] = []
  b.diagnostics$.subscribe((diagnostic) => reports.push(diagnostic))
  a.namespace('contact').set('roster', roster)
  cluster.advanceBy(1000)
  const contact = watchContact(b)
  cluster.advanceBy(2000)
  expect(reports).toMatchObject([{ kind: 'unknown-format', peer: a.name }])
  expect(contact.isInContact).toBe(true)
})
