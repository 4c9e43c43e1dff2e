// Runs the whole programs of the pages as a reader would, each in a process of its own. Only their ports are replaced.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import { BehaviorSubject, filter, firstValueFrom, timeout } from 'rxjs'
import { generateKey } from '../../src/network/security/key.js'
import { cleanUp, closeAll } from '../network/transport/sockets.js'
import { reservePorts } from '../support/ports.js'
import { sourceFlags } from '../support/node-flags.js'
import { blockWith, root } from './support.js'

afterEach(closeAll)

const start = (code: string, args: readonly string[] = [], env: NodeJS.ProcessEnv = {}) => {
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-docs-'))
  const file = join(folder, 'program.mts') // tsx resolves `grapevine-rx` to the sources only in TypeScript files
  writeFileSync(file, code)
  const child = spawn(process.execPath, [...sourceFlags, file, ...args], {
    cwd: root,
    env: { ...process.env, ...env },
  })
  cleanUp(() => rmSync(folder, { recursive: true }))
  cleanUp(() => child.kill('SIGKILL'))
  const output$ = new BehaviorSubject('')
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (text: Buffer) => output$.next(output$.value + stripVTControlCharacters(text.toString())))
  }
  const exited = once(child, 'exit')
  return {
    pid: child.pid,
    output: () => output$.value,
    prints: (text: string) =>
      firstValueFrom(
        output$.pipe(
          filter((output) => output.includes(text)),
          timeout(90_000),
        ),
      ).catch(() => {
        throw new Error(`the program has not printed "${text}", but:\n${output$.value}`)
      }),
    /** Resolves with the exit code and the signal that ended the process. */
    end(signal: NodeJS.Signals) {
      child.kill(signal)
      return exited
    },
  }
}

test('two processes of the README see each other and their values, and one reports the end of the other', async () => {
  const port = await reservePorts()
  const code = blockWith('README.md', 'failures$.subscribe').replaceAll('9000-9009', `${port}-${port + 9}`)
  const [first, second] = [start(code), start(code)]
  await first.prints(`set pid to ${second.pid}`)
  await second.prints(`set pid to ${first.pid}`)
  await first.prints(': alive')
  await second.end('SIGINT')
  await first.prints(' has failed')
})

test('the first cluster prints joined and values, left after Ctrl-C, restarted, and failed after SIGKILL', async () => {
  const port = await reservePorts()
  const code = blockWith('docs/guides/getting-started.md', 'process.argv')
  const ada = start(code, ['ada', `${port}`])
  const startBob = () => start(code, ['bob', `${port + 1}`, `127.0.0.1:${port}`])
  await ada.prints('listens')
  const bob = startBob()
  await Promise.all([ada.prints('bob joined'), bob.prints('ada joined'), ada.prints('bob: memoryMb = ')])
  expect(await bob.end('SIGINT')).toEqual([0, null])
  await ada.prints('bob left')
  const again = startBob()
  await ada.prints('bob restarted')
  expect(ada.output()).not.toContain('bob failed')
  await again.end('SIGKILL')
  await ada.prints('bob failed')
})

test('the server of the Docker guide becomes ready, names no member in its metrics, and leaves at SIGTERM', async () => {
  const port = await reservePorts()
  const env = { GOSSIP_KEY: generateKey(), INSPECTOR_TOKEN: generateKey(), GOSSIP_SEEDS: `127.0.0.1:${port}` }
  const startServer = (name: string, gossipPort: number) => {
    const code = blockWith('docs/guides/docker.md', '// server.mjs')
      .replaceAll('0.0.0.0', '127.0.0.1')
      .replace(/\b9([01])00\b/g, (_, offset: string) => `${gossipPort + Number(offset)}`)
    return start(`${code}console.log('started')`, [], { ...env, GOSSIP_NAME: name })
  }
  const [ada, bob] = [startServer('pod-ada', port), startServer('pod-bob', port + 2)]
  await Promise.all([ada.prints('pod-bob joined'), bob.prints('pod-ada joined'), bob.prints('started')])
  expect((await fetch(`http://127.0.0.1:${port + 1}/health/ready`)).status).toBe(200)
  const headers = { authorization: `Bearer ${env.INSPECTOR_TOKEN}` }
  const metrics = await (await fetch(`http://127.0.0.1:${port + 1}/metrics`, { headers })).text()
  expect(metrics).toContain('grapevine_members{status="alive"} 2')
  expect(metrics).not.toContain('pod-')
  expect(await bob.end('SIGTERM')).toEqual([0, null])
  await ada.prints('pod-bob left')
})
