import { resolve } from 'node:path'
import { execa } from 'execa'
import { sourceFlags } from '../../../support/node-flags.js'

/** What a script prints. It has to end by itself. */
const printedBy = async (script: string, launcher: readonly string[] = []): Promise<string> => {
  const command = [...launcher, process.execPath, ...sourceFlags, resolve(__dirname, 'fixtures', script)]
  const { stdout } = await execa({ cwd: resolve(__dirname, '../../../..'), timeout: 150_000 })`${command}`
  return stdout
}

test('a process exits once its transports are closed', async () => {
  expect(await printedBy('exits.ts')).toBe('closed')
})

test('a worker of node:cluster shares its port with no other worker', async () => {
  const told = (await printedBy('cluster-workers.ts')).trim().split('\n')
  const refused = expect.stringMatching(/^second: .*the port is in use/) as string
  expect(told).toEqual(['first: listens', refused])
})

test('a process without a free file descriptor sends nothing, and does not blame the peer', async () => {
  const printed = await printedBy('out-of-descriptors.ts', ['sh', '-c', 'ulimit -n 128 && exec "$@"', 'sh'])
  expect(JSON.parse(printed)).toMatchObject({ kind: 'not-sent', outbound: true })
  expect(printed).toContain('EMFILE')
})
