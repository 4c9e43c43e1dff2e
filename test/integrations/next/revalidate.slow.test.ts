// Runs two production builds of the same app, with and without `cacheComponents`. Each page caches a random price.
import { cpSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { execa } from 'execa'
import { createGossip } from '../../../src/gossip/index.js'
import { SharedTags } from '../../../src/integrations/next/shared-tags.js'
import { isPackageBuilt, usesOldestVersions } from '../../support/ci.js'
import { oldestRelease } from '../../support/oldest-versions.js'
import { until } from '../../support/polling.js'
import { reservePorts } from '../../support/ports.js'
import { type RunningProcess, startNode } from '../../support/processes.js'

const root = join(__dirname, '../../..')
const version = usesOldestVersions ? oldestRelease('next') : '16.5.3'
/**
 * The directory where we install Next.js and build the app. Next.js isn't a dev dependency because it would slow down
 * `npm ci`, and it can't build an app inside `node_modules`.
 */
const folder = join(tmpdir(), `grapevine-rx-next-${version}`)
const packages = [`next@${version}`, 'react@19.3.1', 'react-dom@19.3.1', 'rxjs@7.8.2']

const variants = ['classic', 'components'] as const
type Variant = (typeof variants)[number]
const buildOf = (variant: Variant): string => join(folder, '.builds', variant)

/** Next.js 16.4 can't compile an edge route in an app that has a cache handler. */
const hasEdgeRoute = !usesOldestVersions
const testWithEdgeRoute = hasEdgeRoute ? test : test.skip

const env = { ...process.env, NEXT_TELEMETRY_DISABLED: '1', NODE_ENV: 'production' as const }

/**
 * Stands in for an earlier deploy's instances. A cluster that predates a build has seen every revalidation since that
 * build.
 */
const seed = createGossip({ cluster: 'shop' })

beforeAll(async () => {
  new SharedTags(seed, () => undefined)
  await seed.start()
  const clockMargin = setTimeout(11_000)
  mkdirSync(folder, { recursive: true })
  for (const old of readdirSync(folder)) if (old !== 'node_modules') rmSync(join(folder, old), { recursive: true })
  // Build directly instead of through `prepack`, which would also generate the reference docs.
  if (!isPackageBuilt) await execa('npm', ['run', 'build'], { cwd: root })
  await execa('npm', ['pack', '--ignore-scripts', '--pack-destination', folder], { cwd: root })
  const tarball = readdirSync(folder).find((name) => name.endsWith('.tgz')) as string
  writeFileSync(join(folder, 'package.json'), '{"private":true}\n')
  rmSync(join(folder, 'node_modules/grapevine-rx'), { recursive: true, force: true })
  const flags = ['--no-audit', '--no-fund']
  await execa('npm', ['install', ...flags, `./${tarball}`, ...packages], { cwd: folder })
  cpSync(join(__dirname, 'app'), folder, { recursive: true })
  if (!hasEdgeRoute) rmSync(join(folder, 'app/edge'), { recursive: true })
  mkdirSync(join(folder, '.builds'))
  await clockMargin
  for (const variant of variants) {
    await execa('npx', ['next', 'build'], { cwd: folder, env: { ...env, VARIANT: variant } })
    renameSync(join(folder, '.next/standalone'), buildOf(variant))
    rmSync(join(folder, '.next'), { recursive: true })
  }
}, 1_200_000)

interface Instance {
  readonly url: string
  readonly gossipPort: number
  readonly child: RunningProcess
}

const instances: Instance[] = []

const stop = ({ child }: Instance): Promise<unknown> => child.end('SIGTERM')

afterAll(() => Promise.all([seed.stop(), ...instances.map(stop)]))

/**
 * Starts a build's standalone server. Resolves as soon as it's listening, so the test gets to make the first request.
 */
const start = async (variant: Variant, seedPort?: number): Promise<Instance> => {
  const port = await reservePorts()
  const gossipPort = await reservePorts()
  // Next.js also caches on disk, so give each instance its own copy of the build, as on separate machines. Copying
  // resets the file times, as many deploy tools do.
  const cwd = join(folder, '.builds', `instance-${instances.length}`)
  const modules = join(buildOf(variant), 'node_modules')
  cpSync(buildOf(variant), cwd, { recursive: true, verbatimSymlinks: true, filter: (path) => path !== modules })
  symlinkSync(modules, join(cwd, 'node_modules'))
  const gossip = { GOSSIP_PORT: String(gossipPort), ...(seedPort && { GOSSIP_SEED: `127.0.0.1:${seedPort}` }) }
  const address = { HOSTNAME: '127.0.0.1', PORT: String(port) }
  const child = startNode(['server.js'], { cwd, env: { ...env, ...gossip, ...address } })
  const instance = { url: `http://127.0.0.1:${port}`, gossipPort, child }
  instances.push(instance)
  await child.prints('Ready')
  return instance
}

const match = (text: string, pattern: RegExp): string => {
  const [found] = pattern.exec(text) ?? []
  if (found === undefined) throw new Error(`no ${pattern} in ${text.slice(0, 500)}`)
  return found
}

const pricePattern = /price 0\.\d+/
const read = async ({ url }: Instance, path: string): Promise<string> => (await fetch(url + path)).text()
const priceAt = async (instance: Instance, path: string): Promise<string> =>
  match(await read(instance, path), pricePattern)
const builtPrice = (variant: Variant, path: string): string =>
  match(readFileSync(join(buildOf(variant), `.next/server/app${path}.html`), 'utf8'), pricePattern)

const revalidate = (query: string) => (instance: Instance) =>
  fetch(`${instance.url}/revalidate?${query}`, { method: 'POST' })

/** Submits the page's form the way a browser without JavaScript would. */
const submit = async (instance: Instance): Promise<Response> => {
  const body = new FormData()
  body.set(match(await read(instance, '/'), /\$ACTION_ID_\w+/), '')
  return fetch(instance.url, { method: 'POST', body })
}

// These tests are consecutive steps in one scenario, so they must run in order.
const running = {} as Record<Variant, Instance>

describe('with two Next.js builds running during a deploy', () => {
  test.each(variants)('the first instance of the %s build serves its prerendered page', async (variant) => {
    running[variant] = await start(variant, seed.address.port)
    expect(await priceAt(running[variant], '/prerendered')).toBe(builtPrice(variant, '/prerendered'))
  })

  testWithEdgeRoute('an edge route still works when the cache handler is wrapped', async () => {
    expect(await read(running.classic, '/edge')).toMatch(pricePattern)
  })

  test.each<[string, Variant, string, (other: Instance) => Promise<Response>]>([
    ['revalidateTag', 'components', '/', revalidate('tag=price')],
    ['revalidateTag with the profile "max"', 'components', '/', revalidate('tag=price&profile=max')],
    ['revalidateTag for a prerendered page', 'components', '/prerendered', revalidate('tag=prerendered')],
    ['revalidateTag for a prerendered page', 'classic', '/prerendered', revalidate('tag=prerendered')],
    ['revalidateTag for unstable_cache', 'components', '/unstable', revalidate('tag=unstable')],
    ['revalidateTag for unstable_cache', 'classic', '/unstable', revalidate('tag=unstable')],
    ['revalidateTag for the fetch cache', 'classic', '/fetched', revalidate('tag=fetched')],
    ['revalidatePath for a page', 'components', '/prerendered', revalidate('path=/prerendered')],
    ['revalidatePath for a route handler', 'classic', '/static-route', revalidate('path=/static-route')],
  ])('%s also takes effect in the "%s" build when it\'s called in the other build', async (_, variant, path, act) => {
    const reader = running[variant]
    const writer = running[variant === 'classic' ? 'components' : 'classic']
    const before = await priceAt(reader, path)
    expect(await priceAt(reader, path)).toBe(before)
    expect((await act(writer)).status).toBe(200)
    await until(async () => (await priceAt(reader, path)) !== before, { intervalMs: 20 })
  })
})

/**
 * Waits until both running instances list only each other as alive. If a peer fails while a new instance is starting,
 * that instance deliberately expires every page, because it may have missed some revalidations.
 */
const untilOthersAreGone = async (): Promise<void> => {
  for (const { gossipPort } of Object.values(running)) {
    const observer = createGossip({ cluster: 'shop', observer: true, seeds: `127.0.0.1:${gossipPort}` })
    await observer.start()
    await until(() => [...observer.members.values()].filter(({ status }) => status === 'alive').length === 2)
    await observer.stop()
  }
}

describe('after a rolling deploy replaces the earlier instances', () => {
  beforeAll(() => seed.stop())
  beforeEach(untilOthersAreGone)

  test.each(variants)(
    'a new instance of the %s build re-renders the revalidated page, but not the untouched one',
    async (variant) => {
      const old = running[variant]
      running[variant] = await start(variant, running.classic.gossipPort)
      expect(await priceAt(running[variant], '/prerendered')).not.toBe(builtPrice(variant, '/prerendered'))
      expect(await priceAt(running[variant], '/untouched')).toBe(builtPrice(variant, '/untouched'))
      await stop(old)
    },
  )

  test('updateTag in a server action propagates to another instance', async () => {
    const reader = await start('components', running.components.gossipPort)
    const before = await priceAt(reader, '/')
    expect(await priceAt(reader, '/')).toBe(before)
    expect((await submit(running.components)).status).toBe(200)
    await until(async () => (await priceAt(reader, '/')) !== before, { intervalMs: 20 })
  })
})

test.each(variants)(
  'after a full cluster restart, the %s build discards its prerendered page and caches a fresh one',
  async (variant) => {
    await Promise.all(instances.map(stop))
    const instance = await start(variant)
    const price = await priceAt(instance, '/prerendered')
    expect(price).not.toBe(builtPrice(variant, '/prerendered'))
    expect(await priceAt(instance, '/prerendered')).toBe(price)
  },
)
