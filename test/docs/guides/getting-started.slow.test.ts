import { closeAll } from '../../gossip/network/transport/sockets.js'
import { sourceFlags } from '../../support/node-flags.js'
import { reservePorts } from '../../support/ports.js'
import { runNode } from '../../support/processes.js'
import { start, withoutDiagnostics } from '../program.js'
import { blockWith, root } from '../support.js'

const page = 'docs/guides/getting-started.md'

afterEach(closeAll)

test('getting started guide: nodes share their values and can tell a leave from a crash', async () => {
  const port = await reservePorts()
  const onOwnPorts = (text: string) => blockWith(page, text).replaceAll('7820-7829', `${port}-${port + 9}`)
  const startNode = async (name: string) => {
    const node = start(onOwnPorts('// hello.mjs'), [name])
    await node.prints(`${name} is ready\n`)
    return node
  }
  const run = async (line = '') => {
    const [, , ...args] = line.split(' ')
    const command = [...sourceFlags, 'src/tools/cli/grapevine-rx.ts', ...args]
    return (await runNode(command, { cwd: root })).stdout
  }

  const ada = await startNode('ada')
  const bob = await startNode('bob')
  expect(withoutDiagnostics(bob.output)).toBe(blockWith(page, 'bob is ready'))
  await ada.prints('bob set mood to fine\n')
  bob.child.stdin!.write('hungry\n')
  await ada.prints('bob set mood to hungry\n')

  const [members, get] = onOwnPorts('npx grapevine-rx members').split('\n')
  expect(await run(members)).toMatch(/^ada .*\nbob /m)
  expect(await run(get)).toBe(blockWith(page, '"hungry"'))

  expect(await bob.end('SIGINT')).toEqual({ exitCode: 0 })
  await ada.prints('bob left\n')
  const restarted = await startNode('bob')
  await ada.prints(/bob restarted\n[^]*bob set mood to fine\n/)
  await restarted.end('SIGKILL')
  await ada.prints('bob failed\n')
  expect(withoutDiagnostics(ada.output)).toBe(blockWith(page, 'ada is ready') + blockWith(page, 'bob left'))
  expect(await ada.end('SIGINT')).toEqual({ exitCode: 0 })
}, 120_000)
