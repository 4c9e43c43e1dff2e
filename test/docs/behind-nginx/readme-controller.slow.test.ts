import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { buildSync } from 'esbuild'
import { createGossip } from 'grapevine-rx'
import type { Browser } from 'playwright-core'
import { startFullBrowser } from '../../support/browser.js'
import { nssocketFlags } from '../../support/node-flags.js'
import { reservePorts } from '../../support/ports.js'
import { killProcesses, startNode, startProcess } from '../../support/processes.js'
import { buildNestProgram } from '../nest-program.js'
import { blockWith, root } from '../support.js'

const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-nginx-'))
/** nginx's `proxy_read_timeout`, shortened from the default of 60 s. */
const readTimeoutMs = 15_000
let browser: Browser

const buildServer = (): void => {
  const source = `import { serve } from './server.js'\n${blockWith('README.md', 'class FeedController')}\nawait serve(FeedController)`
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
  buildNestProgram(source, __dirname, join(folder, 'server.mjs'))
}

beforeAll(async () => {
  buildServer()
  buildSync({ entryPoints: [join(__dirname, 'page.ts')], bundle: true, outfile: join(folder, 'page.js') })
  writeFileSync(join(folder, 'page.html'), '<meta charset=utf-8><app-root></app-root><script src=page.js></script>')
  browser = await startFullBrowser()
})
afterAll(async () => {
  await Promise.all([browser.close(), killProcesses()])
  rmSync(folder, { recursive: true })
})

const startNginx = async (port: number, serverPort: number): Promise<void> => {
  const file = join(folder, `${port}.conf`)
  const tempPaths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path temp;`)
  const config = `
    daemon off; master_process off; pid ${port}.pid; error_log stderr notice;
    events {}
    http {
      access_log off; ${tempPaths.join(' ')}
      server {
        listen 127.0.0.1:${port};
        location /page { root .; }
        location / { proxy_pass http://127.0.0.1:${serverPort}; proxy_read_timeout ${readTimeoutMs}ms; }
      }
    }`
  writeFileSync(file, config)
  // nginx prints its version once its port is open.
  await startProcess('/usr/sbin/nginx', ['-p', folder, '-c', file]).prints('nginx/')
}

test.concurrent.each(['Express', 'Fastify'])(
  "the README's controller on %s keeps a page updated behind nginx across idle time, navigation and a restart",
  async (platform) => {
    await using worker = createGossip({ cluster: 'nginx' })
    for (const key of ['lease:a', 'lease:b']) worker.set(key, 1)
    await worker.start()
    const port = await reservePorts()
    const url = `http://127.0.0.1:${port}`
    const args = [join(folder, 'server.mjs'), platform, `${port + 1}`, `127.0.0.1:${worker.address.port}`]
    const server = startNode([...nssocketFlags, ...args])
    await Promise.all([server.prints('listening'), startNginx(port, port + 1)])
    const page = await browser.newPage()
    const shows = (text: string) => page.getByText(text, { exact: true }).waitFor()
    // Fetch from inside the browser, which also proves that it still has a free connection to the site.
    const feeds = () => page.evaluate<{ open: number }>(`fetch('/feeds').then((response) => response.json())`)
    const initial = 'lease:a set, lease:b set'

    const failures = await fetch(`${url}/failures`)
    await page.goto(`${url}/page.html?1`)
    await shows(`open, ${initial}`)
    const endOfFailures = failures.text().catch(String)
    expect(await Promise.race([endOfFailures, delay(readTimeoutMs + 2000, 'still open')])).toBe('still open')
    expect(await feeds()).toEqual({ open: 1, total: 1 })

    for (const { status, headers } of [failures, await fetch(`${url}/feed`, { method: 'HEAD' })])
      expect([status, headers.get('access-control-allow-origin')]).toEqual([200, 'https://app.example'])

    for (let load = 2; load <= 10; load++) {
      await page.goto(`${url}/page.html?${load}`)
      await shows(`open, ${initial}`)
    }
    expect((await feeds()).open).toBe(1)

    // Expire a lease. A fresh page load would never see it, so it shows whether "back" used the back-forward cache.
    worker.set('lease:a', 1, { ttlMs: 0 })
    const afterBack = `${initial}, lease:a expired`
    await shows(`open, ${afterBack}`)
    await page.goBack({ waitUntil: 'commit' })
    await shows(`open, ${afterBack}`)

    const badGateway = page.waitForResponse((response) => response.status() === 502)
    await Promise.all([server.end('SIGTERM'), badGateway])
    await shows(`lost, ${afterBack}`)
    worker.set('lease:c', 1)
    await startNode([...nssocketFlags, ...args]).prints('listening')
    await shows(`open, ${afterBack}, lease:c set`)
  },
  180_000,
)
