import { resolve } from 'node:path'
import { execa } from 'execa'
import { sourceFlags } from '../../../support/node-flags.js'

/** Runs a fixture script and returns its output. The script must exit on its own. */
const printedBy = async (script: string, launcher: readonly string[] = []): Promise<string> => {
  const command = [...launcher, process.execPath, ...sourceFlags, resolve(__dirname, 'fixtures', script)]
  const { stdout } = await execa({ cwd: resolve(__dirname, '../../../..'), timeout: 150_000 })`${command}`
  return stdout
}

test('a process exits once its transports are closed', async () => {
  expect(await printedBy('exits.ts')).toBe('closed')
})

test("a node:cluster worker doesn't share its port with other workers", async () => {
  const told = (await printedBy('cluster-workers.ts')).trim().split('\n')
  const refused = expect.stringMatching(/^second: .*the port is in use/) as string
  expect(told).toEqual(['first: listens', refused])
})

test('a process that is out of file descriptors reports "not-sent" instead of blaming the peer', async () => {
  const printed = await printedBy('out-of-descriptors.ts', ['sh', '-c', 'ulimit -n 128 && exec "$@"', 'sh'])
  expect(JSON.parse(printed)).toMatchObject({ kind: 'not-sent', outbound: true })
  expect(printed).toContain('EMFILE')
})
