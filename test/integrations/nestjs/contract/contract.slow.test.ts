import { buildSync } from 'esbuild'
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { nssocketFlags } from '../../../support/node-flags.js'
import { forkNode, killProcesses, type RunningProcess, startProcess } from '../../../support/processes.js'
import { behaviours, transports } from './behaviours.js'

const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-contract-'))
let natsPort: string

/** Starts nats-server and returns its port. Adds /usr/sbin to the PATH, because Debian installs it there. */
const startNats = async (): Promise<string> => {
  const env = { PATH: `${process.env['PATH']}:/usr/sbin` }
  const server = startProcess('nats-server', ['--addr', '127.0.0.1', '--port', '-1'], { env })
  const listening = /client connections on .*:(\d+)\s/
  const output = await server.prints(listening).catch((cause: unknown) => {
    throw new Error('this test needs nats-server: apt install nats-server', { cause })
  })
  return listening.exec(output)![1]!
}

beforeAll(async () => {
  natsPort = await startNats()
  symlinkSync(join(__dirname, '../../../../node_modules'), join(folder, 'node_modules'))
  buildSync({
    entryPoints: [join(__dirname, 'main.ts')],
    outfile: join(folder, 'main.mjs'),
    bundle: true,
    platform: 'node',
    format: 'esm',
    external: ['@nestjs/*', 'reflect-metadata', 'rxjs', 'nssocket', 'fast-write-atomic'],
  })
})

afterAll(async () => {
  await killProcesses()
  rmSync(folder, { recursive: true })
})

describe.each(transports)('the %s transport for NestJS', (transport) => {
  let runner: RunningProcess | undefined
  const observe = async (title: string): Promise<unknown> => {
    if (runner?.child.connected !== true) {
      const options = { nodeOptions: nssocketFlags, serialization: 'advanced' } as const
      runner = forkNode(join(folder, 'main.mjs'), [natsPort], options)
    }
    const [answer] = await runner.request<unknown[]>([transport, title])
    return answer
  }

  for (const [title, { expected, except = {} }] of Object.entries(behaviours)) {
    const differs = transport in except
    if (except[transport] === null) continue
    it(differs ? `differs as expected from the usual behavior: "${title}"` : title, async () => {
      expect(await observe(title)).toEqual(differs ? except[transport] : expected)
    })
  }
})
