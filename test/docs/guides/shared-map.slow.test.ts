import { closeAll } from '../../gossip/network/transport/sockets.js'
import { sourceFlags } from '../../support/node-flags.js'
import { reservePorts } from '../../support/ports.js'
import { runNode } from '../../support/processes.js'
import { start } from '../program.js'
import { blockWith, root } from '../support.js'

const page = 'docs/guides/shared-map.md'

afterEach(closeAll)

test('shared map guide: the flag reaches both services, survives a rolling restart, and resets when all stop', async () => {
  const port = await reservePorts()
  const onOwnPorts = (text: string) => blockWith(page, text).replaceAll('7820-7829', `${port}-${port + 9}`)
  const off = 'the new checkout is off\n'
  const on = 'the new checkout is on\n'
  const startShop = async (firstLine: string) => {
    const shop = start(onOwnPorts('// shop.mjs'))
    const output = await shop.prints(/the new checkout is .*\n/)
    expect(output.match(/the new checkout is .*\n/g)).toEqual([firstLine])
    return shop
  }

  const first = await startShop(off)
  const second = await startShop(off)
  const script = start(onOwnPorts('// switch.mjs'), ['on'])
  expect(await script.exited).toEqual({ exitCode: 0 })
  expect(await script.prints('\n')).toBe('saved\n')
  await Promise.all([first.prints(on), second.prints(on)])

  const [, , ...args] = onOwnPorts('npx grapevine-rx map').trim().split(' ')
  const command = [...sourceFlags, 'src/tools/cli/grapevine-rx.ts', ...args]
  const { stdout } = await runNode(command, { cwd: root })
  expect(stdout).toMatch(/newCheckout.*true/)

  expect(await first.end('SIGINT')).toEqual({ exitCode: 0 })
  const third = await startShop(on)
  await second.end('SIGKILL')
  const fourth = await startShop(on)

  for (const shop of [third, fourth]) expect(await shop.end('SIGINT')).toEqual({ exitCode: 0 })
  await startShop(off)
}, 120_000)
