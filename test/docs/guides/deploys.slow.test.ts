import { parseAllDocuments } from 'yaml'
import { closeAll } from '../../gossip/network/transport/sockets.js'
import { reservePorts } from '../../support/ports.js'
import { start, withoutDiagnostics } from '../program.js'
import { blockWith } from '../support.js'

const page = 'docs/guides/deploys.md'

afterEach(closeAll)

test('deploys guide: users see no errors while a worker is replaced, but do when it is killed', async () => {
  const port = await reservePorts()
  const code = blockWith(page, '// app.mjs').replaceAll('7820-7829', `${port}-${port + 9}`)
  const startApp = async (role: string, name: string, httpPort: number) => {
    const app = start(code, [role, name, `${httpPort}`])
    await app.prints(`${name} is ready\n`)
    return app
  }

  const api = await startApp('api', 'api-1', port + 10)
  const oldWorker = await startApp('worker', 'worker-old', port + 11)
  const users = start(blockWith(page, '// users.mjs').replace('3000', `${port + 10}`))
  await users.prints('invoice from worker-old\n')

  const newWorker = await startApp('worker', 'worker-new', port + 12)
  expect(newWorker.output).toContain(blockWith(page, 'worker-new is ready'))
  expect((await fetch(`http://127.0.0.1:${port + 12}/ready`)).status).toBe(200)
  expect(await oldWorker.end('SIGINT')).toEqual({ exitCode: 0 })
  await oldWorker.prints('worker-old is stopped\n')
  expect(withoutDiagnostics(oldWorker.output)).toContain(blockWith(page, 'worker-old is draining'))
  // This request finishes after any that the users sent earlier, so by then they've printed any errors from the deploy.
  expect(await (await fetch(`http://127.0.0.1:${port + 10}`)).text()).toBe('invoice from worker-new')
  await users.prints('invoice from worker-new\n')
  expect(users.output).toBe(blockWith(page, 'invoice from worker-old'))

  await newWorker.end('SIGKILL')
  await users.prints('RequestError')
  await api.end('SIGKILL')
}, 120_000)

type Labels = Readonly<Record<string, string>>

interface Manifest {
  readonly kind: string
  readonly metadata: { readonly name: string }
  readonly spec: { readonly selector: Labels; readonly template?: { readonly metadata: { readonly labels: Labels } } }
}

test("in the guide's manifests, the seed Service selects both Deployments and the public one selects only the API", () => {
  const manifests = parseAllDocuments(blockWith(page, '# invoices.yaml')).map((document) => document.toJS() as Manifest)
  const deployments = manifests.filter(({ kind }) => kind === 'Deployment')
  const behind = (service: string) => {
    const selector = Object.entries(manifests.find(({ metadata }) => metadata.name === service)!.spec.selector)
    return deployments
      .filter(({ spec }) => selector.every(([label, value]) => spec.template?.metadata.labels[label] === value))
      .map(({ metadata }) => metadata.name)
  }
  expect(behind('invoices-gossip')).toEqual(['invoices-api', 'invoices-worker'])
  expect(behind('invoices')).toEqual(['invoices-api'])
  for (const { spec } of deployments) expect(JSON.stringify(spec)).toContain('"invoices-gossip:7820"')
})
