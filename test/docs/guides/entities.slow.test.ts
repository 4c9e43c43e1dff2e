import { closeAll } from '../../gossip/network/transport/sockets.js'
import { sourceFlags } from '../../support/node-flags.js'
import { reservePorts } from '../../support/ports.js'
import { runNode } from '../../support/processes.js'
import { start, withTemporaryFile } from '../program.js'
import { blockWith, root } from '../support.js'

const page = 'docs/guides/entities.md'

afterEach(closeAll)

test('the servers of the entities guide sell each seat once, although the owner of the show and then all are killed', async () => {
  const port = await reservePorts()
  const onOwnPorts = (text: string) => blockWith(page, text).replaceAll('7820-7829', `${port}-${port + 9}`)
  const httpPorts = { ada: port + 10, bob: port + 11, cem: port + 12 }
  type Name = keyof typeof httpPorts
  const code = withTemporaryFile(onOwnPorts('// tickets.mjs'))
  const startServer = async (name: Name) => {
    const server = start(code, [name, `${httpPorts[name]}`])
    await server.prints(`${name} is ready\n`)
    return server
  }
  const buyFrom = async (name: Name) => {
    const response = await fetch(`http://127.0.0.1:${httpPorts[name]}/faust`, { method: 'POST' })
    return response.text()
  }

  const ada = await startServer('ada')
  expect(ada.output).toContain(blockWith(page, 'ada is ready'))
  const bob = await startServer('bob')
  const cem = await startServer('cem')
  expect(await buyFrom('ada')).toBe(blockWith(page, 'seat 1'))
  const withoutShow = await fetch(`http://127.0.0.1:${httpPorts.ada}/`, { method: 'POST' })
  expect(withoutShow.status).toBe(400)

  const [, , ...args] = onOwnPorts('npx grapevine-rx entity').trim().split(' ')
  const command = [...sourceFlags, 'src/tools/cli/grapevine-rx.ts', ...args]
  const { stdout } = await runNode(command, { cwd: root })
  expect(stdout).toContain(blockWith(page, 'Owner'))

  await cem.end('SIGKILL')
  const answers = await Promise.all([buyFrom('ada'), buyFrom('bob'), buyFrom('ada'), buyFrom('bob')])
  expect(answers.sort().join('')).toBe(blockWith(page, 'seat 3'))

  await Promise.all([ada.end('SIGKILL'), bob.end('SIGKILL')])
  const restarted = await startServer('ada')
  expect(await buyFrom('ada')).toBe('Refusal: sold out\n')
  expect(await restarted.end('SIGINT')).toEqual({ exitCode: 0 })
}, 120_000)
