import { join } from 'node:path'
import { buildSync } from 'esbuild'
import { execaNode } from 'execa'
import { createGossip, type Gossip } from 'grapevine-rx'
import { replay, SimulatedCluster, withCluster } from 'grapevine-rx/testing'
import { cleanUp, closeAll } from '../../../gossip/network/transport/sockets.js'
import { startBrowser } from '../../../support/browser.js'
import { record } from '../../../support/virtual-cluster.js'
import { results$, schema, type Values } from './pipes.js'

afterEach(closeAll)

const lease = { since: new Date('2020-06-01') }
const longMs = 600_000

interface Step {
  /** Performs the step. Calling `open` makes the gateway publish its `open:mail` circuit breaker with the given TTL. */
  readonly act: (worker: Gossip<Values>, open: (ttlMs: number) => unknown) => unknown
  readonly results: readonly string[]
}

const steps: readonly Step[] = [
  { act: () => {}, results: ['lease:old of 2020 runs', '[]'] },
  { act: (worker) => worker.set('lease:new', lease, { ttlMs: longMs }), results: ['lease:new of 2020 set'] },
  { act: (_, open) => open(longMs), results: ['[open:mail by gateway]'] },
  { act: (_, open) => open(longMs), results: [] },
  { act: (worker) => worker.set('open:mail', true), results: ['[open:mail by gateway,worker]'] },
  { act: (worker) => worker.delete('lease:old'), results: ['lease:old of 2020 deleted'] },
  { act: (worker) => worker.set('lease:new', lease, { ttlMs: 0 }), results: ['lease:new of 2020 expired'] },
  { act: (_, open) => open(200), results: ['[open:mail by worker]'] },
  { act: (_, open) => open(longMs), results: ['[open:mail by gateway,worker]'] },
  { act: (worker) => worker.stop(), results: ['[open:mail by gateway]', 'worker failed'] },
]

const inSimulation = (): string[] => {
  const cluster = new SimulatedCluster({ options: { schema } })
  const worker = cluster.start('worker', { options: { name: 'worker' } })
  worker.set('lease:old', lease)
  const gateway = cluster.start('gateway', { options: { name: 'gateway' } })
  const results: string[] = []
  withCluster({ cluster, columnMs: 5000 }, ({ timeline }) => {
    results$(gateway).subscribe((result) => results.push(result))
    const rest = [...steps]
    const open = (ttlMs: number) => gateway.set('open:mail', true, { ttlMs })
    timeline(`${'s'.repeat(steps.length)}-`, { s: () => void rest.shift()!.act(worker, open) })
  })
  return results
}

const inReplay = (recording: string): string[] => {
  const cluster = new SimulatedCluster({ options: { schema } })
  const results = record(results$(replay(cluster, recording)))
  cluster.advanceBy(120_000)
  return results
}

const onRealSockets = async () => {
  const [script] = buildSync({ entryPoints: [join(__dirname, 'page.ts')], bundle: true, write: false }).outputFiles
  const browser = await startBrowser()
  cleanUp(() => browser.close())
  const worker = createGossip({ cluster: 'pipes', name: 'worker', schema })
  cleanUp(() => worker.stop())
  worker.set('lease:old', lease)
  await worker.start()
  const options = { nodeOptions: ['--import=tsx'], stdio: 'inherit', ipc: true, reject: false } as const
  const gateway = execaNode(join(__dirname, 'gateway.ts'), [`127.0.0.1:${worker.address.port}`], options)
  cleanUp(() => void gateway.kill('SIGKILL'))
  const url = (await gateway.getOneMessage()) as string

  const page = await browser.newPage()
  const errors: string[] = []
  page.on('pageerror', ({ message }) => errors.push(message))
  await page.goto(url)
  await page.addScriptTag({ content: script!.text })
  const items = page.locator('li')
  let count = 0
  for (const { act, results } of steps) {
    await act(worker, (ttlMs) => page.request.post(`${url}/open?ttlMs=${ttlMs}`))
    count += results.length
    await items.nth(count - 1).waitFor()
  }
  expect(await page.locator('p').allInnerTexts()).toEqual(['gateway has 1', 'worker has 1', 'open:mail'])
  expect(errors).toEqual([])
  const response = await page.request.get(`${url}/seen`)
  const seen = (await response.json()) as Record<'service' | 'double' | 'recording', string[]>
  return { ...seen, page: await items.allInnerTexts() }
}

test('the same RxJS pipelines give the same results in NestJS, Angular, its test double, withCluster and replay', async () => {
  const { recording, ...real } = await onRealSockets()
  const all = { ...real, simulation: inSimulation(), replay: inReplay(recording.join('')) }
  const same = steps.flatMap(({ results }) => results)
  expect(all).toEqual({ service: same, page: same, double: same, simulation: same, replay: same })
}, 120_000)
