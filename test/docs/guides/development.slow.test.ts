import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { buildSync } from 'esbuild'
import { watchers, watchRestarts } from '../../../bench/restart/watchers.js'
import { reservePorts } from '../../support/ports.js'
import { usePostgres } from '../../support/postgres.js'
import { killProcesses, runNode, startProcess } from '../../support/processes.js'
import { createWatchedProject, type WatchedProject } from '../../support/watched-project.js'
import { blockWith } from '../support.js'

const { connectionString } = usePostgres()
let project: WatchedProject

const codeOf = (file: string): string => blockWith('docs/guides/testing.md', `// ${file}\n`)
const save = (file: string, code = codeOf(file)): void => writeFileSync(join(project.folder, file), code)
const saveReply = (reply: string): void => save('offers.mjs', codeOf('offers.mjs').replace("'on offer'", `'${reply}'`))
const startWithSqlite = (...args: string[]) => startProcess(process.execPath, args, { cwd: project.folder })

/** Bundles the sources into a package, because the slow tests run without a build. */
const installLibrary = (outdir: string): void => {
  const features = ['jobs', 'nestjs', 'shared-map', 'storage', 'testing']
  buildSync({
    entryPoints: [{ in: 'grapevine-rx', out: 'index' }, ...features.map((out) => ({ in: `grapevine-rx/${out}`, out }))],
    outdir,
    bundle: true,
    splitting: true,
    platform: 'node',
    format: 'esm',
    packages: 'external',
  })
  const exports = { '.': './index.js', './*': './*.js' }
  writeFileSync(join(outdir, 'package.json'), JSON.stringify({ name: 'grapevine-rx', type: 'module', exports }))
}

beforeAll(() => {
  project = createWatchedProject()
  installLibrary(project.libraryFolder)
}, 240_000)

beforeEach(() => save('offers.mjs'))
afterEach(killProcesses)
afterAll(() => project.remove())

describe.each(watchers)('$title', (watcher) => {
  test.each([
    ['in memory', ''],
    ['with a store', connectionString],
  ])(
    'restarts an app with a job and a shared map (%s) without warnings',
    async (_, databaseUrl) => {
      const { warnings } = await watchRestarts(project.folder, watcher, { kind: 'library', databaseUrl }, 1)
      expect(warnings).toEqual([])
    },
    120_000,
  )
})

test("the testing guide's unit tests pass in parallel while a dev server is running", async () => {
  const port = await reservePorts()
  save('main.mjs', codeOf('main.mjs').replace('3000', `${port}`))
  const server = startWithSqlite('main.mjs')
  await server.prints('ready')
  expect(await (await fetch(`http://127.0.0.1:${port}/tea`)).text()).toBe('on offer')

  save('offers.test.mjs')
  for (const file of ['first.test.mjs', 'second.test.mjs']) save(file, codeOf('real-node.test.mjs'))
  const { stdout } = await runNode(['--test', '--test-concurrency=3'], { cwd: project.folder })
  expect(stdout).toContain('pass 3')
  expect(await server.end('SIGTERM')).toEqual({ exitCode: 0 })
  // The server uses the real clock, so ignore any mail that its job prints if it comes due during the test.
  expect(server.output.replace(/^\[( 'tea' )?\] mail@\S+\n/gm, '')).toBe('ready\n')
}, 120_000)

test('after each of 12 Vite reloads, the new code serves requests and all the old nodes have stopped', async () => {
  const port = await reservePorts()
  save('cluster.ts')
  const vite = startWithSqlite('node_modules/vite/bin/vite.js', '--port', `${port}`)
  await vite.prints('ready in')
  const offer = async (product: number): Promise<unknown> => (await fetch(`http://127.0.0.1:${port}/${product}`)).json()
  expect(await offer(0)).toEqual({ reply: 'on offer', statuses: ['ready'] })

  for (let count = 1; count <= 12; count++) {
    saveReply(`version ${count}`)
    await vite.prints(new RegExp(`(reload offers[^]*?){${count}}`), 20_000)
    const statuses = [...Array<string>(count).fill('stopped'), 'ready']
    expect(await offer(count)).toEqual({ reply: `version ${count}`, statuses })
  }
  expect(vite.output).not.toMatch(/warning|error/i)
}, 120_000)
