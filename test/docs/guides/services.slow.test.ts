import { closeAll } from '../../gossip/network/transport/sockets.js'
import { reservePorts } from '../../support/ports.js'
import { start } from '../program.js'
import { blockWith } from '../support.js'

const page = 'docs/guides/services.md'

afterEach(closeAll)

const withPorts = (port: number) => (text: string) =>
  blockWith(page, text).replace(/7820-7829|\b3000\b/g, (ports) =>
    ports === '3000' ? `${port + 10}` : `${port}-${port + 9}`,
  )

test('services guide: the gateway balances requests across workers, and answers them all after one is killed', async () => {
  const port = await reservePorts()
  const onOwnPorts = withPorts(port)
  const order = async (...ids: number[]) => {
    let answers = ''
    for (const id of ids) answers += await (await fetch(`http://127.0.0.1:${port + 10}/orders/${id}`)).text()
    return answers
  }

  const gateway = start(onOwnPorts('// gateway.mjs'), [], {}, { 'balancer.mjs': blockWith(page, '// balancer.mjs') })
  const lists = () => gateway.output.match(/^workers: .*\n/gm)?.join('') // ignores warnings from a busy machine
  await gateway.prints('workers: none\n')
  const ada = start(onOwnPorts('// worker.mjs'), ['ada', `${port + 11}`])
  await gateway.prints('workers: ada\n')
  const bob = start(onOwnPorts('// worker.mjs'), ['bob', `${port + 12}`])
  await gateway.prints('workers: ada, bob\n')
  expect(await order(1, 2, 3, 4)).toBe(blockWith(page, 'serves /orders/1'))

  await ada.end('SIGKILL')
  expect(await order(5, 6, 7, 8)).toBe(blockWith(page, 'serves /orders/5'))
  await gateway.prints('workers: bob\n')

  expect(await bob.end('SIGINT')).toEqual({ exitCode: 0 })
  await gateway.prints(/workers: bob\n[^]*workers: none\n/)
  expect(lists()).toBe(blockWith(page, 'workers: ada') + blockWith(page, 'workers: bob'))
  expect(await order(9)).toBe('Error: no worker answers\n')
  expect(await gateway.end('SIGINT')).toEqual({ exitCode: 0 })
}, 120_000)

test("services guide: the gateway forwards a worker's HTTP status", async () => {
  const port = await reservePorts()
  const onOwnPorts = withPorts(port)
  const gateway = start(onOwnPorts('// gateway.mjs'), [], {}, { 'balancer.mjs': blockWith(page, '// balancer.mjs') })
  start(onOwnPorts('// worker.mjs').replace('response.end(', 'response.writeHead(500).end('), ['ada', `${port + 11}`])
  await gateway.prints('workers: ada\n')

  expect((await fetch(`http://127.0.0.1:${port + 10}/orders/1`)).status).toBe(500)
}, 120_000)
