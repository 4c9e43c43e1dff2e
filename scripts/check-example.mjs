// Follows the README of examples/nest-and-angular with the built package: tsc, the Angular CLI, three servers, and Chromium.
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { URL } from 'node:url'
import { startBrowser } from '../test/support/browser.ts'

const cwd = join(import.meta.dirname, '../examples/nest-and-angular')
rmSync(join(cwd, 'node_modules/grapevine-rx'), { recursive: true, force: true }) // npm would keep an outdated copy
execFileSync('npm', ['run', 'prestart'], { cwd, stdio: 'inherit' })

const browser = await startBrowser()
const example = spawn(process.execPath, ['start.mjs'], { cwd, stdio: ['ignore', 'pipe', 'inherit'], timeout: 120_000 })
const closed = once(example, 'close')
try {
  const servers = new Map()
  for await (const line of createInterface({ input: example.stdout })) {
    const [, name, pid, url] = /^(\w+) \(process (\d+)\) serves (\S+)/.exec(line) ?? []
    if (name !== undefined && servers.set(name, { pid: Number(pid), url }).size === 3) break
  }
  example.stdout.resume()
  assert.equal(servers.size, 3, 'a server did not start')
  const [ada, bob] = [await browser.newPage(), await browser.newPage()]
  await ada.goto(servers.get('ada').url)
  await bob.goto(servers.get('bob').url)
  await bob.getByRole('button').click()
  await ada.getByText('bob: 1').waitFor()
  await ada.getByText('cem: 0').waitFor()

  process.kill(servers.get('cem').pid, 'SIGKILL')
  await ada.getByText('cem failed').waitFor()
  const why = 'grapevine-rx why cem -c orders -s 127.0.0.1:9001'.split(' ')
  assert.match(execFileSync('npx', why, { cwd, encoding: 'utf8' }), /cem has failed.*silent/s)
  // Browsers keep spare connections open. The server must close them, or it never exits.
  const spare = connect(Number(new URL(servers.get('bob').url).port), '127.0.0.1').resume()
  await once(spare, 'connect')
  await bob.request.get(servers.get('bob').url) // the server has accepted the spare connection when it answers this
  spare.setTimeout(15_000, () => spare.destroy(new Error('the server keeps a connection open after SIGTERM')))
  process.kill(servers.get('bob').pid, 'SIGTERM')
  await once(spare, 'close')
  await ada.getByText('bob left').waitFor()
  await bob.getByText('Reconnecting').waitFor()
} finally {
  example.kill()
  await Promise.all([closed, browser.close()])
}
assert.equal(example.exitCode, 0)
console.log('the example works')
