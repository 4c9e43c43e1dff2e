import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import { sourceFlags } from '../../support/node-flags.js'

const root = resolve(__dirname, '../../..')

const run = (script: string, ...args: string[]): ChildProcess & { readonly stdout: NodeJS.ReadableStream } =>
  spawn(process.execPath, [...sourceFlags, resolve(root, script), ...args], { cwd: root, stdio: 'pipe' })

const statusOf = async (program: ChildProcess): Promise<unknown> => ((await once(program, 'close')) as unknown[])[0]

const version = jest.requireActual<{ version: string }>('../../../package.json').version

test.each([
  ['--version', `${version}\n`],
  ['--help', expect.stringMatching(/^Usage: grapevine-rx[\s\S]*--version/)],
])('the program answers %s on its standard output', async (flag, words) => {
  const program = run('src/cli/grapevine-rx.ts', flag)
  expect(await text(program.stdout)).toEqual(words)
})

test('a closed pipe ends the program with one sentence', async () => {
  const program = run('src/cli/grapevine-rx.ts', 'simulate', '--help')
  program.stdout.destroy()
  const [complaint, status] = await Promise.all([text(program.stderr!), statusOf(program)])
  expect({ status, complaint }).toEqual({ status: 1, complaint: 'grapevine-rx: the reader closed the output\n' })
})

test.each(['SIGINT', 'SIGTERM'] as const)('%s ends a simulation, although it blocks the event loop', async (signal) => {
  const asTerminal = 'data:text/javascript,process.stderr.isTTY=true'
  const line = 'src/cli/grapevine-rx.ts simulate --nodes 10 --repeats 10000'.split(' ')
  const program = spawn(process.execPath, [...sourceFlags, '--import', asTerminal, ...line], {
    cwd: root,
    timeout: 50_000,
    killSignal: 'SIGKILL',
  })
  await once(program.stderr, 'data') // the first phase has begun
  program.kill(signal)
  expect(await once(program, 'exit')).toEqual([null, signal])
})
