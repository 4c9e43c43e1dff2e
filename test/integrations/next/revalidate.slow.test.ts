import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { reservePorts } from '../../support/ports.js'

const root = join(__dirname, '../../..')
/** Next.js is installed here and not by `npm ci`, which it would make much slower. It builds no application inside of `node_modules`. */
const folder = join(tmpdir(), 'grapevine-rx-next')
const packages = ['next@16.5.2', 'react@19.3.1', 'react-dom@19.3.1', 'rxjs@7.8.2']

const env = { ...process.env, NEXT_TELEMETRY_DISABLED: '1', NODE_ENV: 'production' as const }
const run = (command: string, ...parameters: readonly string[]): void => {
  execFileSync(command, parameters, { cwd: folder, env, stdio: 'pipe' })
}

const children: ChildProcess[] = []

beforeAll(() => {
  mkdirSync(folder, { recursive: true })
  for (const old of readdirSync(folder).filter((name) => name.endsWith('.tgz'))) rmSync(join(folder, old))
  execFileSync('npm', ['pack', '--pack-destination', folder], { cwd: root, stdio: 'pipe' })
  const tarball = readdirSync(folder).find((name) => name.endsWith('.tgz')) as string
  if (!existsSync(join(folder, 'package.json'))) writeFileSync(join(folder, 'package.json'), '{"private":true}\n')
  run('npm', 'install', '--no-audit', '--no-fund', '--prefer-offline', `./${tarball}`, ...packages)
  cpSync(join(__dirname, 'app'), folder, { recursive: true })
  run('npx', 'next', 'build')
}, 600_000)

afterAll(() => {
  for (const child of children) child.kill()
})

/** Starts the standalone server of the build. Resolves to its URL. */
const startInstance = async (gossipPort: number, seed?: number): Promise<string> => {
  const port = await reservePorts()
  const gossip = { GOSSIP_PORT: String(gossipPort), ...(seed && { GOSSIP_SEED: `127.0.0.1:${seed}` }) }
  // A copy for each, as on separate machines: Next.js also caches on disk.
  const cwd = join(folder, `.next/instance-${children.length}`)
  cpSync(join(folder, '.next/standalone'), cwd, { recursive: true })
  const address = { HOSTNAME: '127.0.0.1', PORT: String(port) }
  const child = spawn(process.execPath, ['server.js'], { cwd, env: { ...env, ...gossip, ...address } })
  children.push(child)
  const url = `http://127.0.0.1:${port}`
  while ((await priceAt(url).catch(() => undefined)) === undefined) {
    if (child.exitCode !== null) throw new Error('the server of the build has ended')
    await setTimeout(100)
  }
  return url
}

const find = async (url: string, pattern: RegExp): Promise<string> => {
  const [found] = pattern.exec(await (await fetch(url)).text()) ?? []
  if (found === undefined) throw new Error(`${url} does not contain ${pattern}`)
  return found
}

/** Each page caches a random price. */
const priceAt = (url: string): Promise<string> => find(url, /price 0\.\d+/)

describe('two instances of a production build', () => {
  let one: string
  let other: string

  beforeAll(async () => {
    const seed = await reservePorts()
    one = await startInstance(seed)
    other = await startInstance(0, seed)
  }, 180_000)

  const revalidate = (query: string) => () => fetch(`${one}/revalidate?${query}`, { method: 'POST' })

  /** Submits the form of the page as a browser without JavaScript does. */
  const submit = async (): Promise<Response> => {
    const body = new FormData()
    body.set(await find(one, /\$ACTION_ID_\w+/), '')
    return fetch(one, { method: 'POST', body })
  }

  test.each([
    ['revalidateTag', '/', revalidate('tag=price')],
    ['updateTag in a server action', '/', submit],
    ['revalidateTag with the profile "max"', '/', revalidate('tag=price&profile=max')],
    ['revalidateTag for a prerendered page', '/prerendered', revalidate('tag=prerendered')],
    ['revalidatePath', '/prerendered', revalidate('path=/prerendered')],
    ['revalidateTag for unstable_cache', '/unstable', revalidate('tag=unstable')],
  ])('%s on one reaches the other', async (_, path, act) => {
    const before = await priceAt(other + path)
    expect(await priceAt(other + path)).toBe(before)
    expect((await act()).status).toBe(200)
    while ((await priceAt(other + path)) === before) await setTimeout(20)
  })
})
