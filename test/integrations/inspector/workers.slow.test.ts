import { join } from 'node:path'
import { execa } from 'execa'
import { sourceFlags } from '../../support/node-flags.js'
import { reservePorts } from '../../support/ports.js'

const portsOfWorkers = async (port: number): Promise<unknown[]> => {
  const { stdout } = await execa(process.execPath, [...sourceFlags, join(__dirname, 'fixtures/workers.ts'), `${port}`])
  return JSON.parse(stdout) as unknown[]
}

test('with port 0, each worker of node:cluster gets an inspector port of its own', async () => {
  const ports = await portsOfWorkers(0)
  expect([...new Set(ports)]).toEqual([expect.any(Number), expect.any(Number)])
})

test('a worker may have the fixed inspector port of another one, as it does during a reload', async () => {
  const port = await reservePorts()
  expect(await portsOfWorkers(port)).toEqual([port, port])
})
