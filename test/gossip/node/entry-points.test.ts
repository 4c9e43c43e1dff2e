// Checks that every entry point follows the same conventions for creation, `ready()` and `close()`.
import { ConfigError, type Gossip, LifecycleError } from 'grapevine-rx'
import { createPubSub } from 'grapevine-rx/graphql'
import { createJobs } from 'grapevine-rx/jobs'
import { createMessages } from 'grapevine-rx/messages'
import { createPresence } from 'grapevine-rx/presence'
import { createRateLimitStore, createThrottlerStorage } from 'grapevine-rx/rate-limit'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { createAdapter } from 'grapevine-rx/socket.io'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { read } from '../../docs/support.js'

interface Part extends AsyncDisposable {
  ready(): Promise<void>
  close(): Promise<void>
}

const factories: Record<string, (gossip: Gossip, options?: object) => Part> = {
  createAdapter,
  createJobs,
  createMessages,
  createPresence,
  createPubSub,
  createRateLimitStore: (gossip, options) => createRateLimitStore(gossip, 'api', options),
  createThrottlerStorage: (gossip, options) => createThrottlerStorage(gossip, 'api', options),
  createSharedMap: (gossip, options) => createSharedMap(gossip, 'flags', options),
}

describe.each(Object.entries(factories))('%s', (_, create) => {
  const prepare = () => {
    const cluster = new SimulatedCluster()
    return { cluster, gossip: cluster.prepare('a') }
  }

  it('returns immediately without starting the node, and becomes ready once the node starts', async () => {
    const { cluster, gossip } = prepare()
    const ready = create(gossip).ready()
    await expect(cluster.settle(ready, 1000)).rejects.toThrow('has not settled')
    expect(gossip.status).toBe('idle')
    cluster.run('a')
    await cluster.settle(ready)
  })

  it("throws on a second call until the first instance is disposed, and disposing it doesn't stop the node", async () => {
    const { cluster, gossip } = prepare()
    cluster.run('a')
    const first = create(gossip)
    await cluster.settle(first.ready())
    expect(() => create(gossip)).toThrow(LifecycleError)
    await cluster.settle(first[Symbol.asyncDispose]())
    await cluster.settle(first.close())
    await cluster.settle(create(gossip).ready())
    expect(gossip.status).toBe('ready')
  })

  it.each(['is closed', 'has its node stopped'])('rejects a pending ready() if the instance %s', async (how) => {
    const { cluster, gossip } = prepare()
    const part = create(gossip)
    const ready = part.ready().catch((error: unknown) => error)
    await cluster.settle(how === 'is closed' ? part.close() : gossip.stop())
    expect(await cluster.settle(ready)).toBeInstanceOf(LifecycleError)
  })

  it('throws on an unknown option or a stopped node', async () => {
    const { gossip } = prepare()
    expect(() => create(gossip, { colour: 'red' })).toThrow(ConfigError)
    await gossip.stop()
    expect(() => create(gossip)).toThrow(LifecycleError)
  })
})

test('typesVersions lists every entry point, for TypeScript projects that ignore "exports"', () => {
  const manifest = JSON.parse(read('package.json')) as {
    exports: Record<string, { types?: string }>
    typesVersions: unknown
  }
  const subpaths = Object.entries(manifest.exports).filter(([path, { types }]) => path !== '.' && types !== undefined)
  const expected = Object.fromEntries(subpaths.map(([path, { types }]) => [path.slice('./'.length), [types]]))
  expect(manifest.typesVersions).toEqual({ '*': expected })
})
