import { readFileSync } from 'node:fs'
import { createGossip } from '../../../src/gossip/index.js'
import { cleanUp, closeAll, next } from '../network/transport/sockets.js'
import { sourceFlags } from '../../support/node-flags.js'
import { killProcesses, startNode, startProcess, succeeds } from '../../support/processes.js'

const workerArgs = [...sourceFlags, 'test/gossip/shutdown/worker.ts']
const cleanedUp = 'cleaned up when stopped'

afterEach(killProcesses)
afterEach(closeAll)

const terminate = async (scenario: string, ...seeds: string[]) => {
  const worker = startNode([...workerArgs, scenario, ...seeds])
  await worker.prints('has joined')
  const startMs = performance.now()
  const { exitCode } = await worker.end('SIGTERM')
  return { exitCode, output: worker.output, isDelayed: performance.now() - startMs > 2990 }
}

test.each([
  ['failing cleanup', 1, 'the cleanup failed during shutdown: Error: the pool is broken'],
  ['endless cleanup', 1, 'it did not finish within 1000 ms'],
  ['blocking cleanup', 1, 'it did not finish within 1000 ms'],
  ['uncaught error', 1, 'the pool is broken'],
  ['long output', 0, 'last words'],
  ['no exit', 0, cleanedUp],
  ['second node', 0, cleanedUp],
])(
  'in the "%s" scenario, a lone process on loopback skips the shutdown delay and exits with code %i',
  async (scenario, exitCode, text) => {
    const { output, ...end } = await terminate(scenario)
    expect(output).toContain(text)
    expect(end).toEqual({ exitCode, isDelayed: false })
  },
)

test('a lone process on loopback still waits for an explicit delayMs', async () => {
  expect(await terminate('explicit delay')).toMatchObject({ exitCode: 0, isDelayed: true })
})

test('on SIGTERM before ready(), a process with a peer waits for the delay, leaves and cleans up', async () => {
  const peer = createGossip({ cluster: 'test' })
  cleanUp(() => peer.stop())
  await peer.start()
  const { output, ...end } = await terminate('endless start', `127.0.0.1:${peer.address.port}`)
  expect(output.split('\n').slice(1)).toEqual([cleanedUp, ''])
  expect(end).toEqual({ exitCode: 0, isDelayed: true })
  await next(peer.peers$, (peers) => [...peers.values()].some(({ status }) => status === 'left'))
})

test.each([
  ['worker', 'endless cleanup', 'the cleanup failed'],
  ['nest-worker', 'endless work', 'work still running: export'],
  ['nest-worker', 'endless hook', 'raise --kill-timeout'],
])("under PM2, a process (%s, %s) leaves the cluster before it's killed", async (program, scenario, report) => {
  const peer = createGossip({ cluster: 'test' })
  cleanUp(() => peer.stop())
  await peer.start()
  const args = [...sourceFlags, `test/gossip/shutdown/${program}.ts`, scenario, `127.0.0.1:${peer.address.port}`]
  const worker = startNode(args, { env: { pm_id: '0', kill_timeout: '3000' } })
  await worker.prints('has joined')
  const ended = next(peer.membership$, ({ kind }) => kind === 'left' || kind === 'failed')
  const kill = setTimeout(() => worker.kill('SIGKILL'), 3000)
  await worker.end('SIGINT')
  clearTimeout(kill)
  expect(await ended).toMatchObject({ kind: 'left' })
  expect(worker.output).toContain(report)
})

test.each(['SIGUSR2', 'SIGHUP'] as const)('%s shuts down a process with two nodes', async (signal) => {
  const worker = startNode([...workerArgs, 'second node'])
  await worker.prints('has joined')
  expect(await worker.end(signal)).toEqual({ exitCode: 0 })
  expect(worker.output).toContain(cleanedUp)
})

test("SIGHUP doesn't trigger a shutdown if the application has its own listener for it", async () => {
  const worker = startNode([...workerArgs, 'own listener'])
  await worker.prints('has joined')
  worker.kill('SIGHUP')
  expect(await worker.prints('reloaded')).toContain('reloaded when ready')
})

test("SIGUSR2 still kills a process that uses signal-exit, which only acts if it's the sole listener", async () => {
  const worker = startNode([...workerArgs, 'signal-exit'])
  await worker.prints('has joined')
  expect(await worker.end('SIGUSR2')).toEqual({ signal: 'SIGUSR2' })
})

test('SIGINT without a terminal still waits for the shutdown delay', async () => {
  const worker = startNode([...workerArgs, 'in a network'])
  await worker.prints('has joined')
  const startMs = performance.now()
  await worker.end('SIGINT')
  expect(performance.now() - startMs).toBeGreaterThan(2990)
})

test('Ctrl-C in a terminal skips the shutdown delay [needs Linux]', async () => {
  const command = [process.execPath, ...workerArgs, 'in a network'].map((word) => `'${word}'`).join(' ')
  const terminal = startProcess('script', ['--quiet', '--command', `exec ${command}`, '/dev/null'])
  await terminal.prints('has joined')
  const startMs = performance.now()
  terminal.child.stdin?.write('\x03')
  await terminal.prints(cleanedUp)
  expect(performance.now() - startMs).toBeLessThan(2990)
})

const namespaceFlags = ['--map-root-user', '--pid', '--kill-child']
const isLinuxCi = process.platform === 'linux' && 'CI' in process.env
const testWithNamespace = isLinuxCi || succeeds('unshare', ...namespaceFlags, 'true') ? test : test.skip

testWithNamespace.each(['worker', 'nest-worker'])(
  'as PID 1, the %s cleans up and exits on a SIGTERM before ready() (needs PID namespaces)',
  async (program) => {
    const parent = startProcess('unshare', [
      ...namespaceFlags,
      process.execPath,
      ...sourceFlags,
      `test/gossip/shutdown/${program}.ts`,
      'endless start',
    ])
    await parent.prints('process 1 has joined')
    const { pid } = parent.child
    process.kill(Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')), 'SIGTERM')
    expect(await parent.exited).toEqual({ exitCode: 0 })
    expect(parent.output).toContain('cleaned up')
  },
)
