// The library must not crash or hang its host process, whatever the application's values, callbacks and streams do.
import { NEVER, Observable, of, Subject } from 'rxjs'
import {
  createGossip,
  LifecycleError,
  nssocketTransport,
  type Transport,
  ValueError,
} from '../../../src/gossip/index.js'
import { generateKey } from '../../../src/gossip/network/security/keyring.js'
import { SimulatedCluster } from '../../../src/tools/testing/simulated-cluster.js'
import { unhandledDuring } from '../../support/unhandled.js'
import { record, VirtualCluster } from '../../support/virtual-cluster.js'

let cluster: VirtualCluster
beforeEach(() => {
  cluster = new VirtualCluster()
})
afterEach(() => cluster.stop())

const expectNothingUncaught = async (act: () => Promise<void> | void): Promise<void> =>
  expect(await unhandledDuring(act)).toEqual([])

const memoryTransport = (): Transport => cluster.network.transport()

const broken = new Error('broken')

describe.each<[string, unknown]>([
  ['an Error', broken],
  ['null', null],
  ['an object without toString', Object.create(null)],
  ['an Error with a non-string message', Object.assign(new Error(), { message: Symbol() })],
])('when the thrown value is %s,', (_, thrown) => {
  const fail = (): never => {
    throw thrown
  }

  test.each<[string, Partial<Transport>]>([
    ['send throws', { send: fail }],
    ['prefetch throws', { prefetch: fail }],
    ['received$ fails', { received$: new Observable(fail) }],
    ['problems$ fails', { problems$: new Observable(fail) }],
  ])("a node stops, reports why and frees its port if its transport's %s", async (_, defect) => {
    await cluster.start('b')
    const a = cluster.make('a', { seeds: ['b:9000'] }, { transport: { ...memoryTransport(), ...defect } })
    const diagnostics = record(a.diagnostics$)
    await expectNothingUncaught(() => expect(cluster.until(a.start())).rejects.toBeInstanceOf(Error))
    expect(a.statusDetails).toEqual({ status: 'stopped', reason: expect.any(Error) as Error })
    expect(diagnostics).toMatchObject([{ kind: 'internal-error', severity: 'error' }])
    await cluster.start('a')
  })

  test("a node reports an error in its transport's teardown, and frees its port", async () => {
    const a = cluster.make('a', {}, { transport: { ...memoryTransport(), problems$: new Observable(() => fail) } })
    const diagnostics = record(a.diagnostics$)
    await a.start()
    await expectNothingUncaught(() => a.stop())
    expect(diagnostics).toMatchObject([{ kind: 'no-seeds' }, { kind: 'internal-error' }])
    await cluster.start('a')
  })

  test('a value with a throwing getter causes a ValueError in set, and a diagnostic in a sink', async () => {
    const a = await cluster.start('a')
    const diagnostics = record(a.diagnostics$)
    const value = Object.defineProperty({}, 'load', { enumerable: true, get: fail })
    expect(() => a.set('key', value)).toThrow(ValueError)
    await expectNothingUncaught(() => void of(value, 1).subscribe(a.sink('key')))
    expect(diagnostics).toMatchObject([{ kind: 'write-dropped' }])
    expect(a.get('key')).toBe(1)
  })

  test('a sink reports an error from its source stream', async () => {
    const a = await cluster.start('a')
    const diagnostics = record(a.diagnostics$)
    await expectNothingUncaught(() => void new Observable<number>(fail).subscribe(a.sink('key')))
    expect(diagnostics).toMatchObject([{ kind: 'handler-failed' }])
  })

  test("a throwing validator causes a ValueError in set, and makes the node reject a peer's value", async () => {
    const schema = { key: { '~standard': { version: 1, vendor: 'test', validate: fail } } } as const
    const a = await cluster.start('a', { schema })
    const b = await cluster.start('b', { seeds: ['a:9000'] })
    const diagnostics = record(a.diagnostics$)
    expect(() => a.set('key', 1)).toThrow(ValueError)
    b.set('key', 1)
    await expectNothingUncaught(() => cluster.run(3000))
    expect(diagnostics).toMatchObject([{ kind: 'value-refused' }])
  })

  test('a node stops and frees its port even if its encryptionKeys stream throws during teardown', async () => {
    const keys = new Observable<string[]>((subscriber) => {
      subscriber.next([generateKey()])
      return fail
    })
    const a = await cluster.start('a', { encryptionKeys: keys })
    const diagnostics = record(a.diagnostics$)
    await expectNothingUncaught(() => a.stop())
    expect(diagnostics).toMatchObject([{ kind: 'keys', message: expect.stringContaining('teardown') as string }])
    await cluster.start('a')
  })
})

test('a simulated node rethrows internal errors, so that the test using it fails', async () => {
  const watch = (): never => {
    throw broken
  }
  const node = new SimulatedCluster({ watch }).start('a')
  expect(await unhandledDuring(() => node.set('key', 1))).toEqual([broken])
})

describe('start() rejects with a LifecycleError if the node is stopped', () => {
  test.each<[string, () => Transport]>([
    ['certificates', () => nssocketTransport({ tls: NEVER })],
    ['a custom transport', () => ({ ...memoryTransport(), listen: () => new Promise(() => undefined) })],
  ])('while waiting for %s', async (_, transport) => {
    const gossip = createGossip({ cluster: 'test' }, { transport: transport() })
    const rejected = expect(gossip.start()).rejects.toThrow(LifecycleError)
    await new Promise(setImmediate)
    await gossip.stop()
    await rejected
  })

  test('by a status$ subscriber, before it subscribes to encryptionKeys', async () => {
    const keys = new Subject<string[]>()
    const a = cluster.make('a', { encryptionKeys: keys })
    a.status$.subscribe((status) => status === 'joining' && void a.stop())
    await expect(a.start()).rejects.toThrow(LifecycleError)
    expect(keys.observed).toBe(false)
  })

  test("before it listens, and the transport doesn't open a port", async () => {
    const transport = cluster.network.transport()
    const listen = jest.spyOn(transport, 'listen')
    const a = cluster.make('a', {}, { transport })
    await Promise.all([expect(a.start()).rejects.toThrow(LifecycleError), a.stop()])
    expect(listen).not.toHaveBeenCalled()
    await cluster.start('a')
  })
})
