import { buildSync } from 'esbuild'
import { type ChildProcess, fork, spawn } from 'node:child_process'
import { on } from 'node:events'
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { nssocketFlags } from '../../../support/node-flags.js'
import { behaviours, transports } from './behaviours.js'

const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-contract-'))
const running: ChildProcess[] = []
let natsPort: string

/** Debian puts the program into /usr/sbin. Resolves to the port. */
const startNats = (): Promise<string> =>
  new Promise((resolve, reject) => {
    const env = { PATH: `${process.env['PATH']}:/usr/sbin` }
    const server = spawn('nats-server', ['--addr', '127.0.0.1', '--port', '-1'], { env })
    running.push(server)
    server.on('error', (cause) => reject(new Error('this test needs nats-server: apt install nats-server', { cause })))
    createInterface(server.stderr).on('line', (line) => {
      const port = /client connections on .*:(\d+)/.exec(line)?.[1]
      if (port !== undefined) resolve(port)
    })
  })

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

afterAll(() => {
  for (const child of running) child.kill('SIGKILL')
  rmSync(folder, { recursive: true })
})

describe.each(transports)('the %s transport of NestJS', (transport) => {
  let runner: ChildProcess | undefined
  const observe = async (title: string): Promise<unknown> => {
    if (runner?.connected !== true) {
      const options = { execArgv: nssocketFlags, serialization: 'advanced' } as const
      runner = fork(join(folder, 'main.mjs'), [natsPort], options)
      running.push(runner)
    }
    runner.send([transport, title])
    for await (const [answer] of on(runner, 'message', { close: ['exit'] })) return (answer as unknown[])[0]
    throw new Error('the observation has ended its process')
  }

  for (const [title, { expected, except = {} }] of Object.entries(behaviours)) {
    const differs = transport in except
    if (except[transport] === null) continue
    it(differs ? `has a known difference from "${title}"` : title, async () => {
      expect(await observe(title)).toEqual(differs ? except[transport] : expected)
    })
  }
})
