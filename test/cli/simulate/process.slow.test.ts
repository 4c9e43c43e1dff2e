import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { constants } from 'node:os'
import { resolve } from 'node:path'
import { text } from 'node:stream/consumers'

const root = resolve(__dirname, '../../..')

const run = (script: string, ...args: string[]): ChildProcess & { readonly stdout: NodeJS.ReadableStream } =>
  spawn(process.execPath, ['--import', 'tsx', resolve(root, script), ...args], { cwd: root, stdio: 'pipe' })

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

describe('after a restart with more memory', () => {
  let other: number | undefined
  afterEach(() => killIfRunning(other))

  test.each(['SIGHUP', 'SIGTERM', 'SIGINT'] as const)('%s ends the parent and the child process', async (signal) => {
    const program = run('test/cli/simulate/fixtures/respawns.ts')
    const [pid] = (await once(program.stdout, 'data')) as [Buffer]
    other = Number(pid.toString())
    program.kill(signal)
    // The output closes only when both processes have ended.
    expect(await statusOf(program)).toBe(128 + constants.signals[signal])
  })
})

const killIfRunning = (pid: number | undefined): void => {
  try {
    if (pid !== undefined) process.kill(pid, 'SIGKILL')
  } catch {
    // the process has already ended
  }
}
