// Drives the built examples/fleet in Chromium through a rolling restart, a crash and a freeze: `.ci/run example`.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { request } from 'node:http'
import { connect } from 'node:net'
import { firstValueFrom, from, timeout } from 'rxjs'
import { startBrowser } from '../test/support/browser.ts'
import { boardOn, startJobBoard } from '../test/system/fleet/job-board.ts'

/** Every step waits for a condition, so this timeout only matters if a check hangs. */
const timeoutMs = 120_000
const workers = ['ada', 'bob', 'cleo']

const browser = await startBrowser()
const page = await browser.newPage()
page.setDefaultTimeout(timeoutMs)
const { card, rows, hasStatus, isBusy, click } = boardOn(page)
// The demo must stay on loopback even if the shell sets HOST.
const { demo, url: untilRunning } = startJobBoard({ HOST: '0.0.0.0' })
const url = await untilRunning()
const { port } = new URL(url)

const pageErrors = []
page.on('pageerror', (error) => pageErrors.push(error.message))
// Angular's ErrorHandler logs the errors that it catches.
page.on('console', (message) => message.text().startsWith('ERROR') && pageErrors.push(message.text()))

const logged = (verb) => demo.output.match(new RegExp(`(?<=${verb} )\\S+$`, 'gm')) ?? []
const shows = (text) => rows(text).first().waitFor()
const openJobs = async () => (await page.request.get(`${url}/jobs`)).json()

/** Injects a fault into a busy worker, and waits until its jobs have been requeued and started by other workers. */
const interrupt = async (worker, fault) => {
  await isBusy(worker)
  await click(worker, fault)
  await Promise.all([hasStatus(worker, 'failed'), shows(`${worker} stopped responding`)])
  await shows(`${worker} stopped renewing`)
  await card(worker).getByText('No jobs').waitFor()
  const others = workers.filter((other) => other !== worker).join('|')
  for (const row of await rows(`${worker} stopped renewing`).allTextContents()) {
    const [, job] = /renewing (\S+)/.exec(row)
    await demo.prints(`requeued ${job}`)
    await demo.prints(new RegExp(`(${others}) started ${job}`))
    await shows(`requeuing ${job}`)
  }
}

const steps = {
  'the controls reject other origins, other hosts and other addresses': async () => {
    const statusOf = async (path, headers) => {
      const [response] = await once(request(`${url}/controls/${path}`, { method: 'POST', headers }).end(), 'response')
      return response.resume().statusCode
    }
    for (const origin of ['http://example.com', 'http://127.0.0.1:1', 'null']) {
      assert.equal(await statusOf('ada/crash', { origin }), 403)
    }
    const host = `localhost.example.com:${port}`
    assert.equal(await statusOf('ada/crash', { host, origin: `http://${host}` }), 403)
    assert.equal(await statusOf('ada/start', { origin: url }), 409)
    // On Linux, a server listening on all interfaces would accept this connection.
    if (process.platform === 'linux') await assert.rejects(once(connect(port, '127.0.0.2'), 'connect'), /ECONNREFUSED/)
  },

  'the error for a busy port suggests a fix': async () => {
    const second = startJobBoard({ PORT: port }).demo
    await second.prints(/already in use[^]*PORT=\d+ npm start --prefix examples\/fleet/)
    assert.equal((await second.exited).exitCode, 1)
  },

  'a rolling restart requeues nothing': async () => {
    await page.goto(url)
    for (const worker of workers) {
      await isBusy(worker)
      await click(worker, 'Restart')
      await shows(`${worker} left`)
      await hasStatus(worker, 'alive')
    }
    // A restart expires any lease that the old process left behind, so there's no need to wait out the TTL.
    await isBusy(workers.at(-1))
    assert.deepEqual(logged('requeued'), [])
    assert.deepEqual(await rows(/expired|lost|failed/).allTextContents(), [])
  },

  "a crashed worker's jobs are requeued": async () => {
    await interrupt('ada', 'Crash')
    await click('ada', 'Start')
    await hasStatus('ada', 'alive')
  },

  "a frozen worker's jobs are requeued, and it recovers": async () => {
    await interrupt('bob', 'Freeze')
    await click('bob', 'Resume')
    await Promise.all([hasStatus('bob', 'alive'), shows('bob recovered')])
  },

  'every job finishes': async () => {
    await page.getByLabel('Keep adding jobs').uncheck()
    await page.getByRole('button', { name: 'Add a job' }).click()
    // The gateway closes a job before the page shows it as finished, so a job that's still open afterwards is stuck.
    const finished = new Set()
    for (let open = await openJobs(); open.length > 0; open = await openJobs()) {
      assert.ok(!finished.has(open[0]), `${open[0]} finished, but is still open`)
      await shows(`finished ${open[0]}`)
      finished.add(open[0])
    }
    for (const job of logged('started')) await demo.prints(`finished ${job}`)
    assert.deepEqual(pageErrors, [])
  },

  'Ctrl-C stops every process, even a frozen one, and the page reports the lost connection': async () => {
    await click('cleo', 'Freeze')
    await page.getByRole('button', { name: 'Resume' }).waitFor()
    process.kill(-demo.child.pid, 'SIGINT')
    // All the processes share the launcher's stderr, so `exited` waits for the last of them.
    const { exitCode } = await firstValueFrom(from(demo.exited).pipe(timeout(timeoutMs)))
    assert.equal(exitCode, 0)
    await page.getByRole('status').getByText('lost').waitFor()
  },
}

try {
  for (const [title, step] of Object.entries(steps)) {
    await step()
    console.log(`ok: ${title}`)
  }
} catch (error) {
  console.error(demo.output, await page.locator('body').innerText())
  throw error
} finally {
  await browser.close()
}
