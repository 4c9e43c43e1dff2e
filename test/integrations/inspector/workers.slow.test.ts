import { join } from 'node:path'
import { execa } from 'execa'
import { sourceFlags } from '../../support/node-flags.js'
import { reservePorts } from '../../support/ports.js'

const portsOfWorkers = async (port: number): Promise<unknown[]> => {
  const { stdout } = await execa(process.execPath, [...sourceFlags, join(__dirname, 'fixtures/workers.ts'), `${port}`])
  return JSON.parse(stdout) as unknown[]
}

test("with port 0, each node:cluster worker's inspector gets its own port", async () => {
  const ports = await portsOfWorkers(0)
  expect([...new Set(ports)]).toEqual([expect.any(Number), expect.any(Number)])
})

test('two node:cluster workers can use the same fixed inspector port, as they do during a reload', async () => {
  const port = await reservePorts()
  expect(await portsOfWorkers(port)).toEqual([port, port])
})
