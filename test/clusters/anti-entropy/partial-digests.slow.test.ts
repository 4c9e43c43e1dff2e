import { Lab } from '../../core/support/lab.js'
import { hosts, observed } from '../support.js'

/** Room for about twenty rows in a digest. */
const maxMessageBytes = 2048
const size = 32

describe('a cluster with more nodes than a digest has rows', () => {
  const lab = new Lab({ maxMessageBytes })
  const nodes = lab.cluster(...Array.from({ length: size }, (_, i) => `n${i}`))

  it('becomes fully known to each node within 25 s', () => {
    nodes.forEach((node, i) => lab.set(node, 'i', i))
    lab.run(25_000)
    for (const node of nodes) expect(Object.keys(node.statuses)).toHaveLength(size - 1)
    const digests = lab.sent.flatMap(({ message }) => (message.type === 'digest' && !message.complete ? [message] : []))
    expect(digests.length).toBeGreaterThan(size)
    expect(Math.max(...digests.map(({ rows }) => rows.length))).toBeLessThan(size)
  })

  it('becomes fully known to a new node within 20 s', () => {
    const newcomer = lab.add('newcomer', { seeds: ['n0'] })
    lab.run(20_000)
    expect(Object.keys(newcomer.statuses)).toHaveLength(size)
    nodes.forEach(({ name }, i) => expect(newcomer.map(name)).toEqual({ i }))
  })

  it('has no false failure', () => {
    for (const node of lab.nodes) expect(node.events.filter(({ kind }) => kind === 'failed')).toEqual([])
  })
})

test('with tiny digests, phi stays finite and a crash is detected', () => {
  const lab = new Lab({ maxDigestBytes: 128, rumorFanout: 3 })
  const nodes = lab.cluster(...Array.from({ length: 30 }, (_, i) => `n${i}`))
  lab.run(30_000)
  const writeForMs = (ms: number): void => {
    for (let passedMs = 0; passedMs < ms; passedMs += 500) {
      for (const node of nodes.slice(0, 6)) lab.set(node, 'k', passedMs)
      lab.run(500)
    }
  }
  writeForMs(20_000)
  expect(nodes.flatMap(({ node }) => [...node.phis().values()]).filter((phi) => Number.isNaN(phi))).toEqual([])
  nodes.at(-1)!.stop()
  writeForMs(150_000)
  for (const node of nodes.slice(0, -1)) expect(node.eventsOf('n29')).toContain('failed')
})

/** Room for about twenty rows in a digest. */
const options = { maxMessageBytes: 2048, maxEntryBytes: 512 }
const largeSize = 64
/** The time in which a new node must know all peers. It requests about twenty per round. */
const boundMs = 20_000

test('a newcomer learns of more peers than a digest has rows for, with their maps', () => {
  const { cluster, of, settlesWithin } = observed(options, { checked: false })
  const nodes = cluster.startMany(hosts(largeSize))
  nodes.forEach((node, i) => node.set('i', i))
  expect(settlesWithin(60_000)).toBeDefined()
  const complete: boolean[] = []
  cluster.network.tap((message) => message.type === 'digest' && complete.push(message.complete))
  const newcomer = cluster.start('newcomer')
  const knowsAll = () =>
    newcomer.peers.size === largeSize && nodes.every(({ name }, i) => newcomer.value(name, 'i') === i)
  expect(cluster.runUntil(knowsAll, boundMs, 100)).toBeDefined()
  expect(settlesWithin(boundMs)).toBeDefined()
  expect(complete).toContain(false)
  expect(of('failed')).toEqual([])
})
