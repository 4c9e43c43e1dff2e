import { commonVersion, type VersionRange } from '../../../../src/gossip/core/state/messages/versions.js'
import { generateKey } from '../../../../src/gossip/network/security/keyring.js'
import type * as Session from '../../../../src/gossip/network/security/session.js'
import { sessionsOf } from '../../../../src/gossip/network/security/session.js'
import { jsonCodec } from '../../../../src/gossip/network/wire/codec.js'
import { SimulatedCluster } from '../../../../src/tools/testing/index.js'
import { closeAll, listening, several } from '../../network/transport/sockets.js'
import { laterCodec } from './later-release.js'

jest.mock('../../../../src/gossip/network/security/session.js')
const actual = jest.requireActual<typeof Session>('../../../../src/gossip/network/security/session.js')

const hosts = ['a', 'b', 'c']

/** An encrypted cluster in which each node runs either the current release or a simulated later one. */
class MixedReleases {
  readonly cluster = new SimulatedCluster({ options: { encryptionKeys: [generateKey()] } })
  /** Failures seen by any node, plus diagnostics from nodes on the current release. */
  readonly problems: string[] = []
  /** The recipient and protocol version of each message sent by a later release. */
  written: { to: string; version: number }[] = []

  /** Starts or replaces a node. It runs the current release unless `later` gives a range of protocol versions. */
  deploy(host: string, later?: VersionRange, seeds = this.cluster.names.filter((name) => name !== host)): void {
    if (this.cluster.names.includes(host)) this.cluster.leave(host)
    const codecOf = ({ codec }: Session.SessionContext) =>
      later === undefined ? codec : laterCodec(later, (to, version) => this.written.push({ to, version }))
    jest.mocked(sessionsOf).mockImplementation((context) => ({
      ...actual.sessionsOf(context),
      open: (connection) => actual.sessionsOf({ ...context, codec: codecOf(context) }).open(connection),
    }))
    const gossip = this.cluster.start(host, { seeds })
    gossip.failures$.subscribe(({ peer }) => this.problems.push(`${host} saw ${peer} fail`))
    if (later === undefined) gossip.diagnostics$.subscribe(({ message }) => this.problems.push(message))
    this.cluster.advanceBy(8000)
  }

  /** Has every node write a value, and checks that all the others can read it. */
  expectReplication(): void {
    const nodes = this.cluster.names.map((host) => this.cluster.gossip(host))
    const value = this.cluster.scheduler.now()
    this.written = []
    for (const node of nodes) node.set('time', value)
    this.cluster.advanceBy(5000)
    for (const node of nodes) expect(nodes.map(({ name }) => node.value(name, 'time'))).toEqual(nodes.map(() => value))
  }

  versionsSentTo(host: string): number[] {
    return [...new Set(this.written.filter(({ to }) => to === `${host}:7000`).map(({ version }) => version))]
  }
}

test('a rolling upgrade and rollback keep replication working, without failures or diagnostics [slow]', () => {
  const releases = new MixedReleases()
  for (const host of hosts) releases.deploy(host)
  for (const release of [[1, 2] as const, undefined]) {
    for (const host of hosts) {
      releases.deploy(host, release)
      releases.expectReplication()
    }
  }
  expect(releases.problems).toEqual([])
})

test('each pair of nodes uses the highest protocol version that both support', () => {
  const releases = new MixedReleases()
  releases.deploy('a')
  releases.deploy('b', [1, 2])
  releases.deploy('c', [1, 3])
  releases.expectReplication()
  expect(['a', 'b', 'c'].map((host) => releases.versionsSentTo(host))).toEqual([[1], [2], [2]])
})

test('peers fall back to protocol version 1 for a rolled-back seed, even if that node has no seeds of its own', () => {
  const releases = new MixedReleases()
  for (const host of hosts) releases.deploy(host, [1, 2])
  expect(releases.versionsSentTo('a')).toContain(2)
  releases.deploy('a', undefined, [])
  releases.expectReplication()
  expect(releases.versionsSentTo('a')).toEqual([1])
  expect(releases.problems).toEqual([])
})

test("a node doesn't bootstrap its own cluster if it shares no protocol version with a running seed", () => {
  const releases = new MixedReleases()
  releases.deploy('a', [2, 3])
  releases.deploy('b', undefined, ['a', 'b'])
  releases.cluster.advanceBy(12_000)
  expect(releases.cluster.gossip('b').status).toBe('joining')
})

test("a node with no protocol version in common can't join, and the diagnostic names both version ranges", () => {
  const releases = new MixedReleases()
  releases.deploy('a')
  releases.deploy('b', [2, 3])
  expect(['a', 'b'].map((host) => releases.cluster.gossip(host).peers.size)).toEqual([0, 0])
  expect(releases.problems[0]).toContain(
    'b:7000: it speaks protocol versions 2 to 3, but this node speaks protocol version 1; upgrade',
  )
})

afterEach(closeAll)

test('a TCP connection keeps delivering messages after one of unknown type and one of unknown version', async () => {
  jest.mocked(sessionsOf).mockImplementation(actual.sessionsOf)
  const json = jsonCodec()
  const unknown = ['{"v":1,"t":"hint"}', '{"v":2,"vs":[1,2],"t":"rumor"}']
  const old = await listening({}, json)
  const later = await listening({}, { ...json, encode: (message) => unknown.shift() ?? json.encode(message) })
  const received = several(old.transport.received$, 3)
  const sender = { name: 'later', address: later.address, generation: 1 }
  for (let i = 0; i < 3; i++) later.transport.send(old.address, { type: 'rumor', cluster: 'c', sender, deltas: [] })
  expect((await received).map(({ content }) => content)).toMatchObject([
    { left: { kind: 'unknown-type' } },
    { left: { kind: 'unknown-version' } },
    { right: { type: 'rumor' } },
  ])
})

test.each<[VersionRange, VersionRange, number | undefined]>([
  [[1, 1], [1, 2], 1],
  [[1, 3], [2, 4], 3],
  [[1, 1], [2, 3], undefined],
  [[3, 1], [1, 3], undefined],
])('commonVersion of %j and %j is %p in either order', (one, other, version) => {
  expect([commonVersion(one, other), commonVersion(other, one)]).toEqual([version, version])
})
