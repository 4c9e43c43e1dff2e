import { Subject } from 'rxjs'
import { existingWatchOf } from '../../../src/gossip/for-features.js'
import { watchContact } from '../../../src/gossip/index.js'
import { History } from '../../../src/integrations/inspector/history.js'
import type { HistoryMessage } from '../../../src/integrations/inspector/message.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'

const snapshotOf = (history: History): HistoryMessage => {
  const messages: HistoryMessage[] = []
  history.messages$.subscribe((message) => messages.push(message)).unsubscribe()
  return messages[0]!
}

/** Describes the events about a peer, or about the inspected node, oldest first. */
const eventsOf = (history: History, name?: string): string[] =>
  snapshotOf(history)
    .events.set.filter(({ peer }) => peer === name)
    .sort((one, other) => one.at - other.at)
    .map(({ kind, text, reasons = [], mayBeOlder }) =>
      [kind === 'status' ? text : kind, ...reasons, ...(mayBeOlder === true ? ['or earlier'] : [])].join(' '),
    )

const inspected = (roles: readonly string[] = []) => {
  const cluster = new SimulatedCluster()
  const ada = cluster.start('ada', { options: { name: 'ada', roles } })
  const bob = cluster.start('bob', { options: { name: 'bob' } })
  cluster.advanceBy(3000)
  const now = (): number => ada.namespace('test').clock().wallMs
  return { cluster, ada, bob, now, history: new History(ada, {}) }
}

describe("History, for a peer's work", () => {
  it('logs a stand-down, a change of its reasons, the return and a drain', () => {
    const { cluster, bob, history } = inspected()
    const database = bob.standDown('database')
    cluster.advanceBy(2000)
    const disk = bob.standDown('disk')
    cluster.advanceBy(2000)
    database.unsubscribe()
    cluster.advanceBy(2000)
    disk.unsubscribe()
    cluster.advanceBy(2000)
    expect(snapshotOf(history).node.notReady).toBeUndefined()
    void bob.drain()
    cluster.advanceBy(2000)
    expect(eventsOf(history, 'bob')).toEqual([
      'standing-down database',
      'standing-down database disk',
      'standing-down disk',
      'ready',
      'draining',
    ])
    expect(snapshotOf(history).node.notReady).toMatchObject([{ name: 'bob', state: 'draining', mayBeOlder: false }])
  })

  it("keeps a stand-down's start time through a new reason and a failure, and logs it only once", () => {
    const { cluster, bob, now, history } = inspected()
    const startedAt = now()
    bob.standDown('database')
    cluster.advanceBy(2000)
    const { notReady } = snapshotOf(history).node
    expect(notReady).toMatchObject([{ name: 'bob', state: 'standing-down', mayBeOlder: false }])
    expect(notReady![0]!.since).toBeGreaterThanOrEqual(startedAt)
    bob.standDown('disk')
    cluster.advanceBy(2000)
    cluster.pause('bob')
    cluster.advanceBy(15_000)
    expect(snapshotOf(history).node.notReady).toBeUndefined()
    cluster.resume('bob')
    cluster.advanceBy(5000)
    expect(snapshotOf(history).node.notReady).toEqual(notReady)
    expect(eventsOf(history, 'bob').slice(2)).toEqual(['failed', 'recovered'])
  })

  it("says that a stand-down may be older if it didn't see it begin", () => {
    const { cluster, ada, bob } = inspected()
    bob.standDown('database')
    cluster.advanceBy(2000)
    const history = new History(ada, {})
    expect(snapshotOf(history).node.notReady).toMatchObject([{ name: 'bob', mayBeOlder: true }])
    expect(eventsOf(history, 'bob')).toEqual(['standing-down database or earlier'])
  })

  it("doesn't carry a stand-down over to the peer's next process", () => {
    const { cluster, bob, history } = inspected()
    bob.standDown('database')
    cluster.advanceBy(2000)
    cluster.crash('bob')
    cluster.restart('bob')
    cluster.advanceBy(5000)
    expect(eventsOf(history, 'bob').filter((event) => event !== 'failed')).toEqual([
      'standing-down database',
      'restarted',
    ])
  })
})

describe("History, for its own node's work", () => {
  it('logs that a node that stood down before it started is ready only once it is', () => {
    const cluster = new SimulatedCluster()
    const ada = cluster.prepare('ada')
    const history = new History(ada, {})
    const isNeeded = new Subject<boolean>()
    ada.standDown('database', isNeeded)
    cluster.run('ada')
    cluster.advanceBy(1000)
    expect([ada.status, ...eventsOf(history)]).toEqual(['ready', 'standing-down database'])
    for (const value of [false, true, false]) {
      isNeeded.next(value)
      cluster.advanceBy(1000)
    }
    expect(eventsOf(history)).toEqual(['standing-down database', 'ready', 'standing-down database', 'ready'])
  })

  it.each([
    ['no member is ready', [], ['owners-found']],
    ['no member of its role is ready', ['worker'], []],
  ])('logs when keys have an owner again after %s', (_, roles, afterBobReturns) => {
    const { cluster, ada, bob, history } = inspected(roles)
    const [ofAda, ofBob] = [ada, bob].map((node) => node.standDown('database'))
    cluster.advanceBy(8000)
    expect(eventsOf(history)).toEqual(['standing-down database', 'none-ready'])
    ofBob!.unsubscribe()
    cluster.advanceBy(2000)
    expect(eventsOf(history).slice(2)).toEqual(afterBobReturns)
    ofAda!.unsubscribe()
    cluster.advanceBy(2000)
    expect(eventsOf(history).filter((event) => event === 'owners-found')).toHaveLength(1)
  })

  it('follows a watchContact that starts later, never starts one, and logs no loss for a stop', () => {
    const { cluster, ada, bob, now, history } = inspected()
    cluster.advanceBy(2000)
    expect([existingWatchOf(ada), snapshotOf(history).node.outOfContact]).toEqual([undefined, undefined])
    for (const node of [ada, bob, cluster.start('cleo')]) watchContact(node)
    cluster.advanceBy(30_000)
    const cutAt = now()
    for (const name of ['bob', 'cleo']) cluster.pause(name)
    cluster.advanceBy(5000)
    const { outOfContact } = snapshotOf(history).node
    expect(outOfContact).toMatchObject({ mayBeOlder: false })
    expect(outOfContact!.since).toBeGreaterThan(cutAt)
    expect(snapshotOf(new History(ada, {})).node.outOfContact).toMatchObject({ since: now(), mayBeOlder: true })
    for (const name of ['bob', 'cleo']) cluster.resume(name)
    cluster.advanceBy(5000)
    expect(snapshotOf(history).node.outOfContact).toBeUndefined()
    void ada.stop()
    expect(eventsOf(history).slice(-3)).toEqual(['contact-lost', 'contact-made', 'stopped'])
  })

  it.each([
    ['leave', true],
    ['stop', false],
  ] as const)('says after %s whether the node has left', async (method, hasLeft) => {
    const { cluster, ada, history } = inspected()
    void ada[method]()
    await cluster.advanceByAsync(5000)
    expect(snapshotOf(history).node).toMatchObject({ status: 'stopped', hasLeft })
  })
})
