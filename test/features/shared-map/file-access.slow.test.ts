// How a map's file works on a real node, whose disk may stall and whose process may be confined.
import { buildSync } from 'esbuild'
import fs from 'node:fs'
import { hostname, tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { createSharedMap, type SharedMap } from '../../../src/features/shared-map/index.js'
import { createGossip, type Gossip } from '../../../src/gossip/index.js'
import { hostFor } from '../../../src/gossip/for-features.js'
import { fnv } from '../../../src/lib/pure/hash.js'
import { firstValueFrom, skip } from 'rxjs'
import { sourceFlags } from '../../support/node-flags.js'
import { until } from '../../support/polling.js'
import { killProcesses, startNode } from '../../support/processes.js'

let folder: string
let file: string
let lock: string
let gossip: Gossip

beforeEach(() => {
  folder = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'shared-map-')))
  file = join(folder, 'flags.json')
  lock = `${file}.grapevine-lock`
  gossip = createGossip({ cluster: 'files', host: '127.0.0.1', port: 0 })
  gossip.diagnostics$.subscribe()
})

afterEach(async () => {
  jest.restoreAllMocks()
  await killProcesses()
  await gossip.stop()
  fs.rmSync(folder, { recursive: true, maxRetries: 3 })
})

const save = (map: SharedMap, key: string): Promise<unknown> => {
  map.set(key, true)
  return map.replicated()
}

const ticks = (count: number): Promise<unknown> => firstValueFrom(hostFor(gossip).ticks$.pipe(skip(count - 1)))

describe('a running node', () => {
  /** Returns a function that lists the synchronous calls made since for a path in the folder. */
  const watchBlockingCalls = (): (() => string[]) => {
    const names = (Object.keys(fs) as 'statSync'[]).filter(
      (name) => name.endsWith('Sync') && typeof fs[name] === 'function',
    )
    const spies = names.map((name) => ({ name, calls: jest.spyOn(fs, name).mock.calls }))
    return () =>
      spies.filter(({ calls }) => calls.some(([path]) => String(path).startsWith(folder))).map(({ name }) => name)
  }

  it('never blocks on the disk to lock, load, save, renew, lock again or close a file', async () => {
    fs.writeFileSync(file, '{"format":1,"map":"flags","purgedUntilMs":0,"isPartial":true}\n')
    fs.mkdirSync(join(lock, '1-stale-claim'), { recursive: true })
    fs.utimesSync(join(lock, '1-stale-claim'), 0, 0)
    await gossip.start()
    const map = createSharedMap(gossip, 'flags', { file })
    const blockingCalls = watchBlockingCalls()
    await map.ready()
    await save(map, 'first')
    await ticks(2)
    await fs.promises.rm(lock, { recursive: true })
    await fs.promises.appendFile(file, '[["cut off')
    jest.spyOn(fs.promises, 'rename').mockRejectedValue(new Error('EBUSY'))
    await save(map, 'second')
    await map.close()
    await until(async () => !(await fs.promises.readdir(folder)).includes('flags.json.grapevine-lock'))
    expect(blockingCalls()).toEqual([])
    const reopened = createSharedMap(gossip, 'flags', { file })
    await reopened.ready()
    expect([...reopened.entries().keys()].sort()).toEqual(['first', 'second'])
  })

  it('saves a small change and its marks with one write, between two checks of its lock', async () => {
    await gossip.start()
    const map = createSharedMap(gossip, 'flags', { file })
    await map.ready()
    await save(map, 'first')
    await save(map, 'second')
    const calls: string[] = []
    const { access } = fs
    const { writeFile } = fs.promises
    jest.spyOn(fs, 'access').mockImplementation((...args) => {
      calls.push('check')
      access(...args)
    })
    jest.spyOn(fs.promises, 'writeFile').mockImplementation((path, data, options) => {
      const chunks = [...(data as Iterable<string>)]
      for (const chunk of chunks) calls.push(`write ${chunk.trimEnd().split('\n').length} lines`)
      return writeFile(path, chunks, options)
    })
    await save(map, 'third')
    expect(calls).toEqual(['check', 'write 2 lines', 'check'])
  })

  it('keeps only one call waiting for a stalled disk, however many files it has, and saves afterwards', async () => {
    const maps = ['a', 'b', 'c', 'd'].map((name) => createSharedMap(gossip, name, { file: join(folder, name) }))
    await gossip.start()
    await Promise.all(maps.map((map) => map.ready()))
    const stall = Promise.withResolvers<undefined>()
    const { utimes } = fs
    const renewals = jest
      .spyOn(fs, 'utimes')
      .mockImplementation((...args) => void stall.promise.then(() => utimes(...args)))
    await ticks(3)
    expect(renewals).toHaveBeenCalledTimes(1)
    stall.resolve(undefined)
    await Promise.all(maps.map((map) => save(map, 'after')))
  })

  it('loads its whole file if it has to lock it again partway through', async () => {
    await gossip.start()
    const writer = createSharedMap(gossip, 'flags', { file })
    for (let i = 0; i < 400; i++) writer.set(`key ${i}`, 'x'.repeat(1000))
    await writer.close()
    const problems: string[] = []
    gossip.diagnostics$.subscribe(({ kind, message }) => kind === 'map-file' && problems.push(message))
    const stall = Promise.withResolvers<undefined>()
    const { mkdir, read } = fs
    const readLater = (...args: unknown[]): void => {
      const isFirstSlice = (args[2] as { position: number }).position === 0
      void Promise.resolve(isFirstSlice || stall.promise).then(() => void Reflect.apply(read, fs, args))
    }
    jest.spyOn(fs, 'read').mockImplementation(readLater)
    // Locking takes long enough for the next slice to queue up behind it.
    jest.spyOn(fs, 'mkdir').mockImplementation((...args) => void setTimeout(() => mkdir(...args), 50))
    const map = createSharedMap(gossip, 'flags', { file })
    await ticks(2)
    map.set('early', true)
    await ticks(2)
    await fs.promises.rm(lock, { recursive: true })
    stall.resolve(undefined)
    await map.ready()
    await save(map, 'late')
    expect([map.entries().size, problems]).toEqual([402, []])
  })

  it.each(['open', 'closed'])('has released the lock of a map that is %s by the time it has stopped', async (state) => {
    const map = createSharedMap(gossip, 'flags', { file })
    await gossip.start()
    await save(map, 'saved')
    // A slow disk mustn't leave the lock behind if the process exits next.
    const { rm } = fs
    jest.spyOn(fs, 'rm').mockImplementation((...args) => void setTimeout(() => rm(...args), 200))
    if (state === 'closed') await map.close()
    await gossip.stop()
    expect(fs.readdirSync(folder)).toEqual(['flags.json'])
  })

  it('leaves no lock behind if its map closes while taking it', async () => {
    await gossip.start()
    const claims = jest.spyOn(fs, 'mkdir')
    await createSharedMap(gossip, 'flags', { file }).close()
    expect([claims.mock.calls.length, fs.readdirSync(folder)]).toEqual([1, []])
  })
})

describe("a live claim whose PID we can't see", () => {
  const writer = join(__dirname, 'fixtures/writer.ts')
  const unusedPid = 2 ** 30

  it('keeps its lock if its host has our name, since it may be another container', async () => {
    const claim = join(lock, `${unusedPid}-${(fnv(hostname()) >>> 0).toString(16)}-abcdef`)
    fs.mkdirSync(claim, { recursive: true })
    const renewals = setInterval(() => fs.utimesSync(claim, new Date(), new Date()), 500)
    const ready = createSharedMap(gossip, 'flags', { file }).ready()
    await gossip.start()
    await expect(ready.finally(() => clearInterval(renewals))).rejects.toThrow(`in use by process ${unusedPid}`)
  })

  it('names a different host if it comes from another PID namespace [needs Linux]', async () => {
    const preload = join(folder, 'container.cjs')
    const pretend = `const fs = require('node:fs'), { readlinkSync } = fs
      fs.readlinkSync = (path) => (path === '/proc/self/ns/pid' ? 'pid:[1]' : readlinkSync(path))
      require('node:module').syncBuiltinESMExports()`
    fs.writeFileSync(preload, pretend)
    const hostOf = async (name: string, ...flags: string[]): Promise<string | undefined> => {
      await startNode([...flags, ...sourceFlags, writer, join(folder, name)]).prints(/found/)
      return fs.readdirSync(join(folder, `${name}.grapevine-lock`))[0]?.split('-')[1]
    }
    const hosts = await Promise.all([hostOf('a'), hostOf('b'), hostOf('c', '--require', preload)])
    expect(hosts.map((host) => host === hosts[0])).toEqual([true, true, false])
  })
})

describe("if Node's permission model allows only the file itself, a map", () => {
  /** Runs the writer until it has saved twice or failed to, and returns its output. */
  const write = async (): Promise<string[]> => {
    const outfile = join(folder, 'writer.mjs')
    const banner = { js: "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url)" }
    const entryPoints = [join(__dirname, 'fixtures/writer.ts')]
    buildSync({ entryPoints, outfile, bundle: true, platform: 'node', format: 'esm', banner })
    const grants = ['--allow-net', `--allow-fs-read=${file}`, `--allow-fs-write=${file}`]
    const { child, exited } = startNode(['--permission', ...grants, outfile, file])
    const lines: string[] = []
    for await (const line of createInterface(child.stdout!)) {
      lines.push(line)
      if (/^safe 2|cannot save/.test(line)) break
    }
    child.kill('SIGKILL')
    await exited
    return lines
  }

  it.each(['exists', "doesn't exist yet"])('saves to a file that %s', async (state) => {
    if (state === 'exists') fs.writeFileSync(file, '{"format":1,"map":"flags","purgedUntilMs":0}\n')
    expect((await write()).filter((line) => !line.includes('cannot compact'))).toEqual([
      'found 0 0',
      'safe 1',
      'safe 2',
    ])
    const map = createSharedMap(gossip, 'flags', { file })
    await gossip.start()
    await map.ready()
    expect(map.get('count')).toBeGreaterThanOrEqual(2)
  })

  it('names the path that it needs for compaction', async () => {
    expect(await write()).toContainEqual(expect.stringMatching(/cannot compact.*allow.*flags\.json\.grapevine-lock/))
  })

  it("names the path that it needs for a damaged file's backup", async () => {
    fs.writeFileSync(file, 'damaged\n')
    expect(await write()).toContainEqual(expect.stringMatching(/cannot save.*allow.*flags\.json\.damaged-/))
  })
})
