import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { type AddressInfo, createServer as createTcpServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { filter, firstValueFrom, merge } from 'rxjs'
import { z } from 'zod'
import { runProgram } from '../../../../src/tools/cli/program.js'
import { createJobs } from '../../../../src/features/jobs/index.js'
import { createMessages } from '../../../../src/features/messages/index.js'
import { createGossip, type Gossip } from '../../../../src/gossip/index.js'
import { recordsName } from '../../../../src/features/jobs/record.js'
import { mapNamespaceOf } from '../../../../src/features/shared-map/context.js'
import { replicaKey, mapRegistrationOf } from '../../../../src/features/shared-map/format.js'
import { createSharedMap } from '../../../../src/features/shared-map/index.js'
import { inspect } from '../../../../src/integrations/inspector/index.js'
import { until } from '../../../support/polling.js'

const running: { stop(): Promise<void> }[] = []
afterEach(async () => {
  await Promise.all(running.splice(0).map((node) => node.stop()))
})

const startNode = async (name: string, options: object = {}): Promise<Gossip> => {
  const gossip = createGossip({ cluster: 'shop', name, ...options })
  running.push(gossip)
  await gossip.start()
  return gossip
}

interface RunOptions {
  /** Interrupts the command, like Ctrl-C, as soon as its output matches. */
  readonly stopAt?: RegExp
  /** The terminal width. If omitted, stdout behaves like a pipe. */
  readonly columns?: number
  readonly stdin?: PassThrough
  readonly onStdout?: () => void
  readonly onStderr?: () => void
}

const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-cli-'))
afterAll(() => rmSync(folder, { recursive: true }))
const fileWith = (name: string, text: string): string => {
  writeFileSync(join(folder, name), text)
  return join(folder, name)
}

const run = async (argv: readonly string[], { stopAt, columns = 0, stdin, onStdout, onStderr }: RunOptions = {}) => {
  const written = { out: '', err: '' }
  const interruption = new AbortController()
  const write = (text: string): void => {
    written.out += text
    onStdout?.()
    if (stopAt?.test(written.out) === true) interruption.abort()
  }
  const status = await runProgram(argv, {
    version: '1.2.3',
    stdin: stdin as unknown as NodeJS.ReadStream,
    stdout: { isTTY: columns > 0, columns, rows: 12, write },
    stderr: {
      write: (text: string) => {
        written.err += text
        onStderr?.()
      },
    },
    signal: interruption.signal,
  })
  return { status, ...written }
}

const twoNodes = async () => {
  const ada = await startNode('ada')
  const seed = `127.0.0.1:${ada.address.port}`
  const bob = await startNode('bob', { seeds: [seed] })
  await bob.joined()
  ada.set('load', 0.5)
  bob.set('role', 'api')
  await until(() => ada.value('bob', 'role') !== undefined)
  return { ada, bob, flags: ['-c', 'shop', '-s', seed] }
}

test('`members` prints names, addresses and values without joining the cluster', async () => {
  const { ada, bob, flags } = await twoNodes()
  const events: unknown[] = []
  ada.membership$.subscribe((event) => events.push(event))
  const { status, out, err } = await run(['members', '--values', ...flags])
  expect({ status, err }).toEqual({ status: 0, err: '' })
  expect(
    out
      .replace(/:\d+/g, ':PORT')
      .replace(/[\d.]+ s/g, 'N s')
      .replace(/ +/g, ' '),
  ).toBe(
    'NAME ADDRESS STATUS UPTIME VALUES\n' +
      'ada 127.0.0.1:PORT ready N s load=0.5\n' +
      'bob 127.0.0.1:PORT ready N s role="api"\n',
  )
  const list = JSON.parse((await run(['members', '--json', ...flags])).out) as unknown
  expect(list).toMatchObject([{ name: 'ada', status: 'alive', values: { load: 0.5 } }, { name: 'bob' }])
  expect(events).toEqual([])
  expect([...ada.members.keys()]).toEqual(['ada', 'bob'])
  expect([...bob.members.keys()]).toEqual(['ada', 'bob'])
})

test("`get` prints one or all of a member's values, and reports an unknown member or key", async () => {
  const { flags } = await twoNodes()
  expect(await run(['get', 'bob', 'role', ...flags])).toEqual({ status: 0, out: '"api"\n', err: '' })
  expect(JSON.parse((await run(['get', 'bob', ...flags])).out)).toEqual({ role: 'api' })
  expect((await run(['get', 'eve', ...flags])).err).toBe(
    'grapevine-rx: there is no member "eve"; known members: ada, bob\n',
  )
  expect((await run(['get', 'bob', 'load', ...flags])).err).toBe('grapevine-rx: bob has no value for "load"\n')
})

test('`watch` prints events until Ctrl-C', async () => {
  const { ada, bob, flags } = await twoNodes()
  const text = await run(['watch', ...flags], { onStderr: () => ada.set('load', 1), stopAt: /ada set load = 1\n/ })
  expect(text).toMatchObject({ status: 0, err: 'watching 2 members through ada\n' })
  const watching = run(['watch', '--json', ...flags], { onStderr: () => void bob.leave(), stopAt: /"left"/ })
  expect(JSON.parse((await watching).out.trim().split('\n').at(-1) ?? '')).toMatchObject({ kind: 'left', peer: 'bob' })
})

test('`record` prints the selected keys until Ctrl-C, and `marbles` draws the recording', async () => {
  const { bob, flags } = await twoNodes()
  const { status, out, err } = await run(['record', '--family', 'lo*', ...flags], {
    onStderr: () => void bob.leave(),
    stopAt: /"left"/,
  })
  expect({ status, err }).toEqual({ status: 0, err: 'recording through ada\n' })
  const drawn = await run(['marbles', fileWith('incident.jsonl', out), '--column-ms', '600000'])
  expect(drawn).toEqual({ status: 0, out: 'ada       -\nada load  s\nbob       l\n', err: '' })
  const selected = await run([
    'marbles',
    fileWith('incident.jsonl', out),
    '--family',
    'lease:*',
    '--column-ms',
    '600000',
  ])
  expect(selected.out).toBe('ada  -\nbob  l\n')
  const damaged = await run(['marbles', fileWith('damaged.jsonl', out.replace('\n', '\n?'))])
  expect(damaged.err).toContain('line 2 of the recording is not a JSON object')
})

test.each([
  [['record', 'lease:*', '-c', 'test'], 'to select a key family, use --family'],
  [['marbles', 'incident.jsonl', 'lease:*'], 'to select a key family, use --family'],
  [['marbles', 'incident.jsonl', '--family', 'load'], 'to select a single key, use [keys...]'],
])('%j fails, because keys and key families are selected separately', async (args, advice) => {
  const { status, err } = await run(args)
  expect(status).not.toBe(0)
  expect(err).toContain(advice)
})

test('`record` stops at --max-bytes and says why', async () => {
  const { ada, flags } = await twoNodes()
  const onStdout = (): void => ada.set('text', 'x'.repeat(2000))
  const { out, err } = await run(['record', '--family', '*', '--max-bytes', '2000', ...flags], { onStdout })
  expect(out.length).toBeLessThan(2000)
  expect(err).toBe('recording through ada\nrecording stopped: reached the --max-bytes limit\n')
})

/** Starts a cluster in which ada has no role, web-1 is ready, web-2 is draining and worker-1 has crashed. */
const mixedCluster = async () => {
  const ada = await startNode('ada')
  const seeds = [`127.0.0.1:${ada.address.port}`]
  const [web1, web2, worker] = await Promise.all([
    startNode('web-1', { seeds, roles: ['web', 'cache'], zone: 'east' }),
    startNode('web-2', { seeds, roles: ['web'] }),
    startNode('worker-1', { seeds, roles: ['worker'] }),
  ])
  web1.set('version', 2)
  web2.set('version', 1)
  await firstValueFrom(ada.values$('version').pipe(filter(({ size }) => size === 2)))
  await firstValueFrom(ada.peers$.pipe(filter(({ size }) => size === 3)))
  await Promise.all([firstValueFrom(ada.failures$), worker.stop(), web2.drain()])
  await firstValueFrom(ada.peers$.pipe(filter((peers) => peers.get('web-2')?.isDraining === true)))
  return { ada, web1, web2, flags: ['-c', 'shop', '-s', ...seeds] }
}

test('`members` and `top` show only the members that match all filters', async () => {
  const { flags } = await mixedCluster()
  const namesWith = async (filters: string): Promise<string> => {
    const { out } = await run(['members', '--json', ...filters.split(' '), ...flags])
    return (JSON.parse(out) as { name: string }[]).map(({ name }) => name).join(' ')
  }
  const expected = {
    '--name w*-1': 'web-1 worker-1',
    '--name web.1': '',
    '--name web': '',
    '--role web': 'web-1 web-2',
    '--status alive': 'ada web-1 web-2',
    '--status ready': 'ada web-1',
    '--status draining': 'web-2',
    '--status failed': 'worker-1',
    '--where version=2': 'web-1',
    '--where version="2"': '',
    '--where version=2 --where version=1': '',
    '--role web --name *2': 'web-2',
  }
  for (const [filters, names] of Object.entries(expected))
    expect([filters, await namesWith(filters)]).toEqual([filters, names])
  const { out } = await run(['members', '--role', 'web', ...flags])
  expect(out).toMatch(/ZONE +STATUS +ROLES .*\nweb-1 .* east +ready +web,cache .*\nweb-2 .* draining +web .*\n$/)
  const screen = await run(['top', '--status', 'failed', ...flags], { columns: 80, stopAt: /q quit/ })
  expect(screen.out.match(/(web|worker)-\d/g)).toEqual(['worker-1'])
})

test('`watch` prints only the selected keys of the selected members', async () => {
  const { ada, web1, flags } = await mixedCluster()
  const write = (): void => {
    ada.set('queue:mail', 1)
    web1.set('load', 2)
    web1.set('queue:mail', 3)
  }
  const { out, err } = await run(['watch', 'queue:*', '--role', 'web', ...flags], { onStderr: write, stopAt: /= 3/ })
  expect(err).toBe('watching 2 members through ada\n')
  expect(out).toMatch(/^\S+ {2}web-1 set queue:mail = 3\n$/)
})

test('`watch --role` prints a new member\'s events, up to and including "forgotten"', async () => {
  const ada = await startNode('ada', { tuning: { failedGraceMs: 2000 } })
  const seeds = [`127.0.0.1:${ada.address.port}`]
  let web: Promise<Gossip> | undefined
  const { out } = await run(['watch', '--role', 'web', '-c', 'shop', '-s', ...seeds], {
    onStderr: () => {
      ada.set('load', 1)
      web ??= startNode('web', { seeds, roles: ['web'] })
    },
    onStdout: () => void web?.then((node) => node.leave()),
    stopAt: /forgotten/,
  })
  expect(out).toMatch(/^\S+ {2}web joined\n(\S+ {2}web \w+\n)+$/)
})

test('`owner` prints the owner that the seed computes, or explains why a key has no owner', async () => {
  const { ada, flags } = await mixedCluster()
  const keys = ['cart:1', 'cart:2', 'cart:3', 'cart:4', 'cart:5']
  expect(new Set(keys.map((key) => ada.owner(key)))).toEqual(new Set(['ada', 'web-1']))
  for (const key of keys) {
    const [owner, ...successors] = ada.owners(key)
    const answer: unknown = JSON.parse((await run(['owner', key, '--json', ...flags])).out)
    expect(answer).toEqual({ key, role: null, owner, successors, source: 'ada' })
  }
  expect(await run(['owner', 'job', '--role', 'web', ...flags])).toEqual({ status: 0, out: 'web-1\n', err: '' })
  await expectSentence(['owner', 'job', '--role', 'worker', ...flags], 'or has failed or left')
  await expectSentence(['owner', 'job', '--role', 'wbe', ...flags], 'the roles are cache, web, worker')
})

test("`map` prints a shared map's latest values without joining the cluster, even after their writer crashes", async () => {
  const { ada, bob, flags } = await twoNodes()
  const ofAda = createSharedMap(ada, 'flags')
  const ofBob = createSharedMap(bob, 'flags')
  ofAda.set('beta', false)
  ofAda.set('old', 1)
  ofAda.set('banner', 'hello')
  await ofAda.replicated({ peers: 1 })
  ofBob.set('beta', true)
  ofBob.delete('old')
  await ofBob.replicated({ peers: 1 })
  await Promise.all([firstValueFrom(ada.failures$), bob.stop()])
  expect(JSON.parse((await run(['map', 'flags', ...flags])).out)).toEqual({ banner: 'hello', beta: true })
  expect(await run(['map', 'flags', 'beta', ...flags])).toEqual({ status: 0, out: 'true\n', err: '' })
  await expectSentence(['map', 'flags', 'old', ...flags], 'shared map "flags" has no key "old"')
  await expectSentence(['map', 'flag', ...flags], 'no live member has a shared map named "flag"')
  expect([...ada.members.keys()]).toEqual(['ada', 'bob'])
})

test("`map` connects to the seed's address even if the node advertises a different one", async () => {
  const ada = await startNode('ada', { host: '127.0.0.1', advertise: '127.0.0.78' }) // as if behind a tunnel
  const shared = createSharedMap(ada, 'flags')
  await shared.ready()
  shared.set('beta', true)
  const flags = ['-c', 'shop', '-s', `127.0.0.1:${ada.address.port}`]
  expect(await run(['map', 'flags', 'beta', ...flags])).toEqual({ status: 0, out: 'true\n', err: '' })
})

describe("given data in a newer release's format,", () => {
  const bothVersions = /uses version 2 of the ".+" format, .* reads only version 1/

  test('`map` and `top` report the version mismatch for a map replica', async () => {
    const ada = await startNode('ada')
    for (const name of ['flags', recordsName]) mapNamespaceOf(ada, name).set(replicaKey, { format: 2 })
    const flags = ['-c', 'shop', '-s', `127.0.0.1:${ada.address.port}`]
    await expectSentence(['map', 'flags', ...flags], 'uses version 2 of the "shared-map" format')
    expect((await run(['top', ...flags], { columns: 200, stopAt: bothVersions })).out).toMatch(bothVersions)
  })

  test('`top` reports the version mismatch for a job record', async () => {
    const ada = await startNode('ada')
    const records = createSharedMap(ada, recordsName)
    await records.ready()
    records.set('once:import', { format: 2 })
    const flags = ['-c', 'shop', '-s', `127.0.0.1:${ada.address.port}`]
    const { out } = await run(['top', ...flags], { columns: 200, stopAt: bothVersions })
    expect(out).toContain('once:import uses version 2 of the "jobs" format')
  })
})

test('`top` draws on the alternate screen, restores the terminal on exit, and rejects redirected output', async () => {
  const { flags } = await twoNodes()
  const { status, out } = await run(['top', ...flags], { columns: 60, stopAt: /bob .*ready/ })
  expect(status).toBe(0)
  expect(out).toContain('shop: 2 ready, as seen by ada')
  expect(out.startsWith('\u001b[?1049h') && out.endsWith('\u001b[?1049l')).toBe(true)
  const { err } = await run(['top', ...flags])
  expect(err).toBe('grapevine-rx: "top" needs a terminal; use "members" or "watch" when redirecting output\n')
})

test("`top` shows the jobs and each member's lag, traffic, requests, errors and share of the keys", async () => {
  const { ada, bob, flags } = await twoNodes()
  createJobs(ada).schedule('report', '0 0 1 1 *', () => undefined)
  const request$ = createMessages(bob).request('ada', 'price', 1, { timeoutMs: 10 })
  await expect(firstValueFrom(request$)).rejects.toThrow('price')
  const events: unknown[] = []
  merge(ada.diagnostics$, ada.membership$).subscribe((event) => events.push(event))
  const screen =
    /LAG +MSG\/S +REQ\/S +ERRORS +OWNS[^]*ada .* 0 s +[\d.]+ +50 %[^]*bob .* 0 s +[\d.]+ +0 +1 +50 %[^]*report +in \d.* none yet/
  expect(await run(['top', ...flags], { columns: 120, stopAt: screen })).toMatchObject({ status: 0, err: '' })
  expect(events).toEqual([])
})

test.each([16, 100])('`members` finds the only node in a seed range of %i ports', async (size) => {
  const { port } = (await startNode('ada', { host: '127.0.0.77', port: '21000-21999' })).address // no other test uses this host
  for (const first of [port, port - size / 2, port - size + 1]) {
    const { out, err } = await run(['members', '-c', 'shop', '-s', `127.0.0.77:${first}-${first + size - 1}`])
    expect({ out, err }).toEqual({ out: expect.stringContaining('ada') as string, err: '' })
  }
})

test('`agent` joins as a member that owns no keys, and leaves on Ctrl-C', async () => {
  const { ada, flags } = await twoNodes()
  const left = new Promise((resolve) => ada.membership$.subscribe(({ kind }) => kind === 'left' && resolve(kind)))
  const running = run(['agent', '--name', 'legacy', '--set', 'port=8080', '--set', 'role=mail', ...flags], {
    stopAt: /ping/,
  })
  await until(() => ada.entries('legacy').size >= 2)
  expect(Object.fromEntries(ada.entries('legacy'))).toEqual({ port: 8080, role: 'mail' })
  expect(ada.owners('job')).not.toContain('legacy')
  ada.set('ping', 1)
  expect(await running).toMatchObject({ status: 0, err: '' })
  expect(await left).toBe('left')
})

test('`agent --stdin` publishes its input, and leaves when the input ends', async () => {
  const { ada, flags } = await twoNodes()
  const stdin = new PassThrough()
  const agent = run(['agent', '--name', 'legacy', '--stdin', ...flags], { stdin })
  stdin.write('nonsense\nqueue=[1,2]\n')
  expect(await firstValueFrom(ada.updates$.pipe(filter(({ isInitial }) => !isInitial)))).toMatchObject({
    peer: 'legacy',
    key: 'queue',
    value: [1, 2],
  })
  stdin.end()
  await firstValueFrom(ada.membership$.pipe(filter(({ kind }) => kind === 'left')))
  expect(await agent).toMatchObject({ status: 0, err: 'error: expected KEY=VALUE, not "nonsense"\n' })
})

test("`why` explains a peer's last failure, even after the peer restarts", async () => {
  const { ada, bob, flags } = await twoNodes()
  expect((await run(['why', 'bob', ...flags])).out).toBe('bob is alive, according to ada.\nada has not seen it fail.\n')
  await Promise.all([firstValueFrom(ada.failures$), bob.stop()])
  expect((await run(['why', 'bob', ...flags])).out.replace(/\d[\d.]*/g, 'N')).toMatch(
    /^bob has failed, according to ada.\nIt failed N s ago.\nIt was silent for N s \(phi N\).\n(.*\n)?ada could not connect to it.\n$/,
  )
  await Promise.all([firstValueFrom(ada.membership$), startNode('bob', { seeds: flags.slice(-1) })])
  const answer: unknown = JSON.parse((await run(['why', 'bob', '--json', ...flags])).out)
  expect(answer).toMatchObject({ status: 'alive', explanation: expect.stringContaining('silent') as string })
})

test("`why` suggests a longer-running seed if the seed doesn't know the peer", async () => {
  const { flags } = await twoNodes()
  expect((await run(['why', 'eve', ...flags])).err).toMatch(
    /no member "eve"; known members: ada, bob\. .*left.*try a --seed that has been running longer\n$/,
  )
})

test('`why` works in an encrypted cluster, where it has to resend its query after the handshake', async () => {
  const keys = [(await run(['key'])).out.trim()]
  const ada = await startNode('ada', { encryptionKeys: keys })
  const seed = `127.0.0.1:${ada.address.port}`
  const [, bob] = await Promise.all([
    firstValueFrom(ada.membership$),
    startNode('bob', { encryptionKeys: keys, seeds: [seed] }),
  ])
  await Promise.all([firstValueFrom(ada.failures$), bob.stop()])
  const { out } = await run(['why', 'bob', '-c', 'shop', '-s', seed, '-k', fileWith('key', keys.join())])
  expect(out).toContain('It was silent')
})

test('`get` reads a value from an encrypted cluster', async () => {
  const key = (await run(['key'])).out
  await using ada = createGossip({ cluster: 'shop', name: 'ada', encryptionKeys: [key.trim()] })
  ada.set('text', 'x'.repeat(5000))
  await ada.start()
  const flags = ['-c', 'shop', '-s', `127.0.0.1:${ada.address.port}`, '-k', fileWith('key', key)]
  expect(await run(['get', 'ada', 'text', ...flags])).toEqual({ status: 0, out: `"${'x'.repeat(5000)}"\n`, err: '' })
})

const expectSentence = async (argv: readonly string[], words: string, options?: RunOptions): Promise<void> => {
  const { status, out, err } = await run(argv, options)
  expect(err).toContain(words)
  expect(err).toMatch(/^grapevine-rx: [^\n]+\n$/)
  expect({ status, out }).toEqual({ status: 1, out: '' })
}

test('`set`, `delete` and `leave` control a node through its inspector', async () => {
  const ada = await startNode('ada')
  const token = 'a-token-for-tests'
  const { url } = await inspect(ada, { token })
  const flags = ['--admin', url, '--token', fileWith('token', `${token}\n`)]
  expect(await run(['set', 'a/b=draining', '--ttl-ms', '60000', ...flags])).toEqual({ status: 0, out: '', err: '' })
  expect(ada.get('a/b')).toBe('draining')
  await expectSentence(['set', `${'k'.repeat(600)}=1`, ...flags], 'rejected the request')
  expect((await run(['set', 'commit=12e4567', ...flags])).status).toBe(0)
  expect(ada.get('commit')).toBe('12e4567')
  expect(await run(['delete', 'commit', ...flags])).toEqual({ status: 0, out: '', err: '' })
  expect(ada.get('commit')).toBeUndefined()
  await expectSentence(['leave', '--admin', url, '--token', fileWith('wrong', 'no')], 'rejected the token')
  expect((await run(['leave', ...flags])).status).toBe(0)
  expect(ada.status).toBe('stopped')
})

describe('`set` and `delete` with --map', () => {
  const token = 'a-token-for-tests'
  const schema = { beta: z.boolean(), 'a/b': z.string(), secret: z.string() }
  const inspectFlags = async (gossip: Gossip) => {
    const shared = createSharedMap(gossip, 'flags', { schema })
    const keys = (key: string) => key !== 'secret'
    const { url } = await inspect(gossip, { token, maps: { flags: { from: shared, keys } } })
    return { shared, url, flags: ['--map', 'flags', '--admin', url, '--token', fileWith('token', token)] }
  }
  /** Starts two nodes that have the map. ada runs the inspector, and already knows that bob has the map. */
  const twoHolders = async () => {
    const ada = await startNode('ada')
    const seeds = [`127.0.0.1:${ada.address.port}`]
    const bob = await startNode('bob', { seeds })
    const ofBob = createSharedMap(bob, 'flags', { schema })
    const inspected = await inspectFlags(ada)
    inspected.shared.set('beta', false)
    await inspected.shared.replicated({ peers: 1 })
    return { ada, ofBob, seeds, ...inspected }
  }

  test('exit once the peers have the write, without joining the cluster', async () => {
    const { ada, ofBob, flags } = await twoHolders()
    const done = { status: 0, out: 'replicated to 1 peer\n', err: '' }
    expect(await run(['set', 'a/b=hello', ...flags])).toEqual(done)
    expect(ofBob.get('a/b')).toBe('hello')
    expect(await run(['delete', 'a/b', ...flags])).toEqual(done)
    expect(ofBob.get('a/b')).toBeUndefined()
    const expiry = firstValueFrom(ofBob.changes$.pipe(filter(({ kind }) => kind === 'expired')))
    await run(['set', 'beta=true', '--ttl-ms', '500', ...flags])
    expect(await expiry).toMatchObject({ key: 'beta' })
    expect([...ada.members.keys()]).toEqual(['ada', 'bob'])
  })

  test("fail if a live peer doesn't confirm the write", async () => {
    const { ada, flags, seeds } = await twoHolders()
    const silent = await startNode('cem', { seeds })
    mapNamespaceOf(silent, 'flags').set(replicaKey, mapRegistrationOf(1))
    await firstValueFrom(
      mapNamespaceOf(ada, 'flags')
        .values$(replicaKey)
        .pipe(filter((ids) => ids.has('cem'))),
    )
    await expectSentence(
      ['set', 'beta=true', ...flags],
      '1 of 2 peers received them within 10000 ms; no acknowledgment from cem',
    )
  })

  test('warn if no peer has the map', async () => {
    const { flags } = await inspectFlags(await startNode('ada'))
    const warning = expect.stringContaining('the write was not replicated') as string
    expect(await run(['set', 'beta=true', ...flags])).toEqual({ status: 0, out: '', err: warning })
  })

  test("write nothing if the key or value isn't allowed, the token is missing or the map isn't ready", async () => {
    const { shared, url, flags } = await inspectFlags(await startNode('ada'))
    await expectSentence(['set', 'beta=yes', ...flags], 'cannot set "beta" in shared map "flags"')
    await expectSentence(['set', 'bta=true', ...flags], 'is not in the schema')
    await expectSentence(['set', 'secret=x', ...flags], 'excludes "secret"')
    await expectSentence(['delete', 'secret', ...flags], 'excludes "secret"')
    await expectSentence(
      ['set', 'beta=true', ...flags, '--map', 'constructor'],
      `unknown map "constructor"; the inspector's "maps" option lists "flags"`,
    )
    const headers = { authorization: `Basic ${btoa(`user:${token}`)}` }
    expect((await fetch(`${url}maps/flags/beta`, { method: 'PUT', body: 'true', headers })).status).toBe(401)
    const joining = await inspectFlags(await startNode('bob', { seeds: ['127.0.0.1:1'] }))
    await expectSentence(['set', 'beta=true', ...joining.flags], 'is not ready')
    expect([...shared.entries()]).toEqual([])
    expect(() => joining.shared.get('beta')).toThrow('before it has loaded') // it would return a write of its own
  })
})

describe('the CLI explains the error', () => {
  test('for a missing flag, an unknown flag or command, or an unreadable key file', async () => {
    expect((await run(['members'])).err).toMatch(/'-c, --cluster <name>' not specified/)
    expect((await run(['members', '-c', 'shop'])).err).toMatch(/--seed <host:port> is missing/)
    expect((await run(['members', '-c', 'shop', '--sead', 'x'])).err).toMatch(
      /unknown option '--sead'\n\(Did you mean --seed/,
    )
    expect((await run(['list'])).err).toMatch(/unknown command 'list'/)
    await expectSentence(['members', '-c', 'shop', '-s', 'x:1', '-k', '/nowhere'], 'cannot read that file (ENOENT)')
  })

  const admin = ['--admin', 'http://127.0.0.1:1']
  test.each([
    ['is not "host:port"', ['members', '-c', 'shop', '-s', 'http://x:1']],
    ['Allowed choices are alive, failed, starting', ['members', '-c', 'shop', '-s', 'x:1', '--status', 'dead']],
    ['expected KEY=VALUE', ['members', '-c', 'shop', '-s', 'x:1', '--where', 'load']],
    ['65535', ['agent', '-c', 'shop', '--port', '99999']],
    ['must be a whole number from 1', ['set', 'a=1', '--ttl-ms', 'soon', ...admin]],
    ['the token must be one line', ['leave', '--token', fileWith('lines', 'a\nb'), ...admin]],
  ])('and exits with 2 for an invalid flag value: %s', async (words, argv) => {
    expect(await run(argv)).toEqual({ status: 2, out: '', err: expect.stringContaining(words) as string })
  })

  test.each(['me:hunter2', ':hunter2', 'hunter2'])(
    'without printing the credentials when the --admin URL contains %s',
    async (login) => {
      const { status, err } = await run([
        'leave',
        '--admin',
        `http://${login}@127.0.0.1:1`,
        '--token',
        fileWith('token', 'any'),
      ])
      expect(err).not.toContain('hunter2')
      expect(err).toContain('must not contain credentials')
      expect(status).toBe(2)
    },
  )

  test("for a wrong cluster name or key, a port that's in use, or a narrow terminal", async () => {
    const { ada, flags } = await twoNodes()
    await expectSentence(['members', ...flags, '-c', 'blog'], 'it belongs to cluster shop, not blog')
    await expectSentence(['members', ...flags, '-k', fileWith('key', (await run(['key'])).out)], '--key')
    await expectSentence(['agent', '-c', 'shop', '--port', String(ada.address.port)], 'in use')
    await expectSentence(['top', ...flags], 'at least 30 columns', { columns: 20 })
  })

  test('for an agent that would listen on a network without a key', async () => {
    const { status, out, err } = await run(['agent', '-c', 'shop', '--host', '0.0.0.0', '--advertise', '127.0.0.1'])
    expect({ status, out }).toEqual({ status: 2, out: '' })
    expect(err).toContain('GOSSIP_KEY')
  })

  test('when the seed accepts the connection but never responds, as a hung node does', async () => {
    await using server = createTcpServer((socket) => socket.resume()).listen(0, '127.0.0.1')
    await once(server, 'listening')
    const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
    await expectSentence(['members', '-c', 'shop', '-s', address], 'the node may be hung or overloaded')
  })

  test('when another program, or nothing, is listening at the address', async () => {
    const server = createServer((_, response) => response.end('hello')).listen(0, '127.0.0.1')
    await new Promise((resolve) => server.once('listening', resolve))
    const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
    const members = ['members', '-c', 'shop', '-s', address]
    const leave = ['leave', '--admin', `http://${address}`, '--token', fileWith('token', 'any')]
    await expectSentence(members, 'another program is listening on that port')
    await expectSentence(leave, 'is not an inspector')
    server.close().closeAllConnections()
    await expectSentence(members, `cannot connect to ${address}`)
    await expectSentence(leave, 'no response from the inspector')
  })
})
