// Follows the README in examples/nest-and-angular using the built package: compiles with tsc and the Angular CLI,
// starts four processes, and uses the chat in Chromium.
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { exampleFolder as cwd, installExample } from '../test/system/chaos/example.ts'
import { startFullBrowser } from '../test/support/browser.ts'

installExample()
execFileSync('npm', ['run', 'build'], { cwd, stdio: 'inherit' })

const browser = await startFullBrowser()
const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-example-'))
const env = { ...process.env, DATABASE_URL: '', SQLITE_FILE: join(folder, 'chat.db') }
let example
let closed

/** Starts the example, and resolves to its four processes, keyed by name. */
const start = async () => {
  example = spawn(process.execPath, ['start.mjs'], { cwd, env, stdio: ['ignore', 'pipe', 'inherit'], timeout: 180_000 })
  closed = once(example, 'close')
  const servers = new Map()
  for await (const line of createInterface({ input: example.stdout })) {
    const [, name, pid, url] = /^(\S+) \(process (\d+)\) serves (\S+)/.exec(line) ?? []
    if (name !== undefined && servers.set(name, { pid: Number(pid), url }).size === 4) break
  }
  example.stdout.resume()
  assert.equal(servers.size, 4, 'a process did not start')
  return servers
}

try {
  const servers = await start()
  const ada = await browser.newPage()
  const bob = await browser.newPage()
  await ada.goto(`${servers.get('web-1').url}/?user=ada`)
  await bob.goto(`${servers.get('web-2').url}/?user=bob`)
  const online = (page, user) => page.getByRole('list', { name: 'online' }).getByText(user)
  await Promise.all([online(ada, 'bob').waitFor(), online(bob, 'ada').waitFor()])
  assert.equal((await ada.request.get(`${servers.get('web-1').url}/feed`)).status(), 401)

  await ada.getByRole('checkbox').check()
  await bob.getByRole('checkbox', { checked: true }).waitFor()
  await ada.getByText('A worker has counted 2 online').waitFor()
  const say = async (text, shown) => {
    await bob.getByLabel('message').fill(text)
    await bob.getByRole('button', { name: 'Send' }).click()
    await ada.getByRole('log').getByText(`bob: ${shown}`).waitFor()
  }
  await say('hello :)', 'hello 🙂')
  const like = async (count) => {
    await bob.getByRole('button', { name: 'Like' }).click()
    await ada.getByRole('button', { name: `Like (${count})` }).waitFor()
  }
  await like(1)

  // Playwright can't follow a page into the back-forward cache, so the page posts a chat message when it's restored.
  const cem = await browser.newPage()
  await cem.goto(`${servers.get('web-2').url}/?user=cem`)
  await online(ada, 'cem').waitFor()
  await cem.getByLabel('message').fill('back from the cache')
  await cem.evaluate("addEventListener('pageshow', ({ persisted }) => persisted && document.forms[0].requestSubmit())")
  await cem.goto(`${servers.get('web-2').url}/ready`)
  await online(ada, 'cem').waitFor({ state: 'detached' })
  await cem.evaluate('setTimeout(() => history.back())')
  await ada.getByRole('log').getByText('cem: back from the cache').waitFor()
  await online(ada, 'cem').waitFor()

  process.kill(servers.get('worker-1').pid, 'SIGKILL')
  const why = 'grapevine-rx why worker-1 -c chat -s 127.0.0.1:7821'.split(' ')
  while (!/worker-1 has failed/.test(execFileSync('npx', why, { cwd, encoding: 'utf8' })));
  await say('still here', 'still here')
  await like(2)

  process.kill(servers.get('web-2').pid, 'SIGTERM')
  await online(ada, 'bob').waitFor({ state: 'detached' })
  await bob.getByText('Connecting').waitFor()

  example.kill()
  await closed
  assert.equal(example.exitCode, 0)
  const restarted = await start()
  await ada.goto(`${restarted.get('web-1').url}/?user=ada`)
  await bob.goto(`${restarted.get('web-2').url}/?user=bob`)
  await bob.getByRole('button', { name: 'Like (2)' }).waitFor()
  await Promise.all([ada.getByText('Connected to').waitFor(), online(ada, 'bob').waitFor()])
  await say('back again', 'back again')
  await like(3)
} finally {
  example?.kill()
  await Promise.all([closed, browser.close()])
  rmSync(folder, { recursive: true })
}
assert.equal(example.exitCode, 0)
console.log('the chat works')
