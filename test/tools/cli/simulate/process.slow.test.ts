import { resolve } from 'node:path'
import { sourceFlags } from '../../../support/node-flags.js'
import { runNode, startNode } from '../../../support/processes.js'

const root = resolve(__dirname, '../../../..')

const run = (...args: string[]) => runNode([...sourceFlags, 'src/tools/cli/grapevine-rx.ts', ...args], { cwd: root })

const version = jest.requireActual<{ version: string }>('../../../../package.json').version

test.each([
  ['--version', `${version}\n`],
  ['--help', expect.stringMatching(/^Usage: grapevine-rx[\s\S]*--version/)],
])('the CLI prints the output of %s to stdout', async (flag, words) => {
  const { stdout } = await run(flag)
  expect(stdout).toEqual(words)
})

test('the CLI exits with a one-line error when its output pipe is closed', async () => {
  const program = run('simulate', '--help')
  program.stdout.destroy()
  await expect(program).rejects.toMatchObject({ exitCode: 1, stderr: 'grapevine-rx: the output pipe was closed\n' })
})

test.each(['SIGINT', 'SIGTERM'] as const)(
  '%s stops `simulate` even though the simulation blocks the event loop',
  async (signal) => {
    const asTerminal = 'data:text/javascript,process.stderr.isTTY=true'
    const line = 'src/tools/cli/grapevine-rx.ts simulate --nodes 10 --repeats 10000'.split(' ')
    const program = startNode([...sourceFlags, '--import', asTerminal, ...line], {
      cwd: root,
      timeout: 50_000,
      killSignal: 'SIGKILL',
    })
    await program.prints(/\S/) // the first phase has started
    expect(await program.end(signal)).toEqual({ signal })
  },
)
