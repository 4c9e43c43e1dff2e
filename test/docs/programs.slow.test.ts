// Runs the complete programs in the docs as a reader would, each in its own process, but on test ports.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { execa } from 'execa'
import { filter, firstValueFrom, timer } from 'rxjs'
import { createGossip, type Peer } from '../../src/gossip/index.js'
import { generateKey } from '../../src/gossip/network/security/keyring.js'
import { closeAll } from '../gossip/network/transport/sockets.js'
import { startLoad } from '../support/http-load.js'
import { until } from '../support/polling.js'
import { reservePorts } from '../support/ports.js'
import { sourceFlags } from '../support/node-flags.js'
import { runNode } from '../support/processes.js'
import { record } from '../support/virtual-cluster.js'
import { start } from './program.js'
import { blockWith, codeSpans, read, root } from './support.js'

afterEach(closeAll)

const isListening = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1').on('error', () => resolve(false))
    socket.on('connect', () => socket.end(() => resolve(true)))
  })

test("README: two processes share values, the CLI lists them, and one sees the other's value expire and then its failure", async () => {
  const port = await reservePorts()
  const ports = `${port}-${port + 9}`
  const program = blockWith('README.md', '// first-program.mjs')
  expect(read('examples/first-program.mjs')).toBe(program)
  const code = program.replaceAll('7820-7829', ports)
  const ada = start(code, ['ada'])
  await until(() => isListening(port)) // otherwise bob's activity could expire before ada starts
  const bob = start(code, ['bob'])
  await bob.prints('ada set mood to happy')
  await ada.prints("bob's activity expired")
  const span = codeSpans(read('README.md')).find((span) => span.startsWith('npx grapevine-rx'))!
  const [, , ...args] = span.replace('7820-7829', ports).split(' ')
  const command = [...sourceFlags, 'src/tools/cli/grapevine-rx.ts', ...args]
  const { stdout } = await runNode(command, { cwd: root })
  for (const text of ['ada', 'bob', 'happy']) expect(stdout).toContain(text)
  await bob.end('SIGINT')
  const output = await ada.prints('bob has failed\n')
  // `peers$` also emits when bob becomes ready, unless he already was when ada met him.
  expect(output.replace(/(bob: alive\n[^]*?)bob: alive\n/, '$1')).toContain(blockWith('README.md', 'bob: failed'))
})

test('Docker guide: the server becomes ready, keeps member names out of metrics, and drops no requests on SIGTERM', async () => {
  const port = await reservePorts()
  const env = { GOSSIP_KEY: generateKey(), INSPECTOR_TOKEN: generateKey(), GOSSIP_SEEDS: `127.0.0.1:${port}` }
  const startServer = (name: string, gossipPort: number, httpPort: number) => {
    const code = blockWith('docs/guides/deploys.md', '// server.mjs')
      .replaceAll('0.0.0.0', '127.0.0.1')
      .replace(/\b(7820|7840)\b/g, (guidePort) => `${guidePort === '7820' ? gossipPort : gossipPort + 1}`)
    return start(`${code}await gossip.ready()\nconsole.log('started')`, [], {
      ...env,
      GOSSIP_NAME: name,
      PORT: `${httpPort}`,
    })
  }
  const ada = startServer('pod-ada', port, port + 4)
  const bob = startServer('pod-bob', port + 2, port + 5)
  await Promise.all([
    ada.prints('pod-bob joined'),
    bob.prints('pod-ada joined'),
    ada.prints('started'),
    bob.prints('started'),
  ])
  expect((await fetch(`http://127.0.0.1:${port + 1}/health/ready`)).status).toBe(200)
  const headers = { authorization: `Bearer ${env.INSPECTOR_TOKEN}` }
  const metrics = await (await fetch(`http://127.0.0.1:${port + 1}/metrics`, { headers })).text()
  expect(metrics).toContain('grapevine_members{status="alive"} 2')
  expect(metrics).not.toContain('pod-')
  // Like Kubernetes, keep sending requests to the pod for another second after its readiness check fails.
  const load = startLoad(port + 5)
  const ended = bob.end('SIGTERM')
  while ((await fetch(`http://127.0.0.1:${port + 3}/health/ready`)).ok);
  await delay(1000)
  expect(await load.stop()).toEqual({
    bodies: expect.arrayContaining(['pod-ada owns the orders']) as unknown,
    errors: [],
  })
  expect(await ended).toEqual({ exitCode: 0 })
  await ada.prints('pod-bob left')
})

/** Writes the PM2 recipe to a temporary folder, and returns controls for an isolated PM2 instance. */
const preparePm2 = (port: number, gossipPorts: string) => {
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-pm2-'))
  const code = blockWith('docs/guides/networks.md', '// app.mjs')
    .replaceAll('7820-7835', gossipPorts)
    .replace('3000', `${port}`)
    .replace('${gossip.name}', '${process.pid}')
  writeFileSync(join(folder, 'program.mts'), code)
  writeFileSync(join(folder, 'app.mjs'), "import './program.mts'")
  const env = { ...process.env, PM2_HOME: folder, PM2_DISCRETE_MODE: 'true' }
  const pm2 = (...args: string[]) => execa(join(root, 'node_modules/.bin/pm2'), args, { cwd: root, env })
  const start = (...flags: string[]) =>
    pm2('start', join(folder, 'app.mjs'), ...flags, `--node-args=${sourceFlags.join(' ')}`)
  const kill = () => pm2('kill').then(() => rmSync(folder, { recursive: true }))
  return { pm2, start, kill }
}

/**
 * Starts two processes of the PM2 recipe and calls `run`, which can reload them. Resolves with the `left` and `failed`
 * events that a peer saw.
 */
const underPm2 = async (flags: string[], run: (port: number, reload: () => Promise<unknown>) => Promise<unknown>) => {
  const port = await reservePorts()
  const { pm2, start, kill } = preparePm2(port, `${port + 1}-${port + 6}`)
  const peer = createGossip({ cluster: 'shop', port: port + 1, roles: ['tool'] })
  const events = record(peer.membership$, ({ kind }) => kind)
  const areReady = (peers: ReadonlyMap<string, Peer>) =>
    [...peers.values()].filter(({ isReady }) => isReady).length === 2
  try {
    await peer.start()
    await start('-i', '2', ...flags)
    await firstValueFrom(peer.peers$.pipe(filter(areReady)))
    await run(port, () => pm2('reload', 'app'))
    return events.filter((kind) => kind === 'left' || kind === 'failed')
  } finally {
    await Promise.all([kill(), peer.stop()])
  }
}

test('PM2 recipe: on a reload, the old processes leave without dropping requests or closing idle connections early', async () => {
  const [, flags = ''] = /`pm2 start app.mjs -i 8 (.*?)`/.exec(read('docs/guides/networks.md')) ?? []
  const ends = await underPm2(flags.split(' '), async (port, reload) => {
    const load = startLoad(port)
    await load.untilBodies(2)
    const [lastResponse] = await Promise.all([lastResponseOfSlowClient(port), reload()])
    await load.untilBodies(4)
    const { bodies, errors } = await load.stop()
    expect([errors, bodies.length]).toEqual([[], 4])
    expect(lastResponse).toContain('Connection: close')
  })
  expect(ends).toEqual(['left', 'left'])
}, 120_000)

test("PM2 recipe: with PM2's defaults, idle processes leave the cluster before they are killed", async () => {
  expect(await underPm2([], (_, reload) => reload())).toEqual(['left', 'left'])
}, 120_000)

test('PM2 recipe: the process exits with code 1 if the node fails to start', async () => {
  const blocker = createGossip({ cluster: 'other' })
  await blocker.start()
  const { pm2, start, kill } = preparePm2(0, `${blocker.address.port}`)
  try {
    await start('--no-autorestart')
    let list = ''
    while (!list.includes('"status":"stopped"')) list = (await pm2('jlist')).stdout
    expect(list).toContain('"exit_code":1')
    expect((await pm2('logs', 'app', '--nostream', '--lines', '100')).stdout).toContain('BindError')
  } finally {
    await Promise.all([kill(), blocker.stop()])
  }
})

/** Sends a request every 4 s on one connection until the server closes it, and returns the last response. */
const lastResponseOfSlowClient = async (port: number): Promise<string | undefined> => {
  const socket = connect(port, '127.0.0.1')
  const requests = timer(0, 4000).subscribe(() => socket.write('GET / HTTP/1.1\r\nHost: shop\r\n\r\n'))
  const responses = await text(socket).finally(() => requests.unsubscribe())
  return responses.split('HTTP/1.1 ').at(-1)
}
