import {
  appendFileSync,
  chmodSync,
  mkdirSync,
  mkdtempSync,
  promises,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  watch,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setImmediate } from 'node:timers/promises'
import { build } from 'esbuild'
import { execaSync } from 'execa'
import { ConfigError } from '../../../src/gossip/index.js'
import { createSharedMap, ReplicationError } from '../../../src/features/shared-map/index.js'
import { sourceFlags } from '../../support/node-flags.js'
import { startNode, startProcess } from '../../support/processes.js'
import type { SimulatedCluster } from '../../../src/tools/testing/index.js'
import { contentOf, MapDeployment } from './support.js'

let folder: string
let deployment: MapDeployment
let cluster: SimulatedCluster
const fileOf = (name: string) => ({ file: join(folder, `${name}.json`) })

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'shared-map-'))
  deployment = new MapDeployment()
  cluster = deployment.cluster
})

afterEach(async () => {
  jest.restoreAllMocks()
  for (const name of cluster.names) await retire(name)
  rmSync(folder, { recursive: true })
})

/** Waits until the node's file is saved. Virtual time doesn't advance, so a slow disk can't cause a timeout. */
const saved = (name: string): Promise<unknown> => deployment.on(name).replicated({ peers: 0 })

const retire = async (name: string): Promise<void> => {
  await saved(name)
  await deployment.leave(name)
}

describe('a shared map with a file', () => {
  it('survives a crash of all nodes, even if a node without a file starts first', async () => {
    const a = deployment.join('a', { file: join(folder, 'new/folder/a.json') })
    a.set('stays', { n: 1 })
    a.set('expires', 2, { ttlMs: 5000 })
    await saved('a')
    cluster.crash('a')
    cluster.advanceBy(5000)
    const b = deployment.join('b')
    const again = deployment.join('a', { file: join(folder, 'new/folder/a.json') })
    expect(contentOf(again)).toEqual({ stays: { n: 1 } })
    expect(Object.isFrozen(again.get('stays'))).toBe(true)
    deployment.untilSync(() => b.get('stays') !== undefined)
  })

  it('is saved automatically soon after a change, and before leave() completes', async () => {
    const a = deployment.join('a', fileOf('a'))
    const holds = (text: string): boolean =>
      readdirSync(folder).includes('a.json') && readFileSync(fileOf('a').file, 'utf8').includes(text)
    a.set('x', 'first')
    cluster.advanceBy(500)
    while (!holds('first')) await setImmediate()
    a.set('x', 'second')
    cluster.leave('a')
    cluster.advanceBy(1000)
    expect([cluster.names, holds('second')]).toEqual([['a'], false])
    while (cluster.names.length > 0) await cluster.advanceByAsync(0).then(() => setImmediate())
    expect(holds('second')).toBe(true)
  })

  it.each([225, 30_000])(
    "doesn't bring back a deleted value from a two-hour-old file after %i later deletions",
    async (deletions) => {
      const a = deployment.join('a')
      a.set('stays', 1)
      a.set('deleted', 1)
      deployment.join('old', fileOf('old'))
      await retire('old')
      a.delete('deleted')
      cluster.advanceBy(1000)
      for (let i = 0; i < deletions; i++) a.delete(`key ${i}`)
      cluster.time('a').step(7_200_000)
      cluster.advanceBy(2000)
      const old = deployment.join('old', fileOf('old'), { clockOffsetMs: 7_200_000 })
      cluster.advanceBy(10_000)
      expect([contentOf(a), contentOf(old)]).toEqual([{ stays: 1 }, { stays: 1 }])
      expect(deployment.diagnosticsOf('map-outdated')).toEqual([])
    },
  )

  it("appends changes to a private file, and keeps the file's mode when compacting it", async () => {
    const a = deployment.join('a', fileOf('a'))
    const { file } = fileOf('a')
    const statAfter = async (key: string, bytes: number) => {
      a.set(key, 'x'.repeat(bytes))
      await saved('a')
      return statSync(file)
    }
    const first = await statAfter('large', 500_000)
    const second = await statAfter('small', 1)
    expect([first.mode & 0o777, second.ino]).toEqual([0o600, first.ino])
    expect(second.size - first.size).toBeLessThan(150) // the entry and its writer's mark
    chmodSync(file, 0o660)
    const third = await statAfter('large', 1)
    expect([third.mode & 0o777, readdirSync(folder)]).toEqual([0o660, ['a.json', 'a.json.grapevine-lock']])
    expect(third.size).toBeLessThan(300)
  })

  it('reports and backs up a line that is cut off, and loses nothing when saving before the file is fully loaded', async () => {
    const a = deployment.join('a', fileOf('a'))
    for (const key of 'abc') a.set(key, 'x'.repeat(200_000))
    await retire('a')
    appendFileSync(fileOf('a').file, '[{"key":"torn","sta')
    deployment.start('a', fileOf('a')).set('d', 1)
    await retire('a')
    expect([...deployment.join('a', fileOf('a')).entries().keys()].sort()).toEqual(['a', 'b', 'c', 'd'])
    expect(deployment.diagnostics).toMatchObject([
      { kind: 'map-file', message: expect.stringContaining('cut off') as string },
    ])
    const backup = readdirSync(folder).find((name) => name.includes('.damaged-'))!
    expect(readFileSync(join(folder, backup), 'utf8')).toMatch(/"sta$/)
  })

  it.each([true, false])(
    'loads a last line without its newline, and keeps it (can compact: %s)',
    async (canCompact) => {
      const { file } = fileOf('a')
      writeFileSync(file, '{"format":1,"map":"flags","purgedUntilMs":0}\n[["last",1,1,true]]')
      if (!canCompact) jest.spyOn(promises, 'rename').mockRejectedValue(new Error('EBUSY'))
      deployment.join('a', { file }).set('next', true)
      await retire('a')
      expect(contentOf(deployment.join('a', { file }))).toEqual({ last: true, next: true })
      expect(deployment.messagesOf('map-file').filter((message) => message.includes('damaged'))).toEqual([])
    },
  )

  it.each(['', '{"format":1,"map":"flags","purgedUntilMs":0}\n[{"key":"x"}]\n', '{"format":1}\n', '\0\0\0'])(
    'reports and backs up a corrupt file containing %j, and copies the entries from a peer',
    async (text) => {
      deployment.join('a').set('x', 1)
      writeFileSync(fileOf('b').file, text)
      expect(deployment.join('b', fileOf('b')).get('x')).toBe(1)
      await saved('b')
      const [file, kept = ''] = readdirSync(folder).sort()
      expect([file, readFileSync(join(folder, kept), 'utf8')]).toEqual(['b.json', text])
      expect(deployment.diagnosticsOf('map-file')).toMatchObject([
        { severity: 'error', message: expect.stringContaining(kept) as string },
      ])
    },
  )

  it.each(['rename', 'chmod'] as const)(
    "keeps saving when %s isn't permitted, even if the file ends in a partial line",
    async (call) => {
      deployment.join('a', fileOf('a')).set('first', 1)
      await retire('a')
      appendFileSync(fileOf('a').file, '[["torn",')
      const refused = jest.spyOn(promises, call).mockRejectedValue(new Error('EPERM'))
      const a = deployment.join('a', fileOf('a'))
      for (let n = 1; n <= 20; n++) {
        a.set('last', { n, padding: 'x'.repeat(40_000) })
        await saved('a')
      }
      await retire('a')
      expect(refused).toHaveBeenCalled()
      expect(refused.mock.calls.length).toBeLessThan(10)
      expect(contentOf(deployment.join('a', fileOf('a')))).toMatchObject({ first: 1, last: { n: 20 } })
      await retire('a')
      expect(readdirSync(folder)).toEqual(['a.json', expect.stringContaining('a.json.damaged-')])
      expect(deployment.messagesOf('map-file').some((text) => text.includes('cannot compact'))).toBe(call === 'rename')
    },
  )

  it.each(['ENOSPC', 'EDQUOT'])(
    "doesn't append the whole map after a compaction fails with %s, and compacts once there's room",
    async (code) => {
      const { file } = fileOf('a')
      const a = deployment.join('a', { file })
      a.set('first', 1)
      await saved('a')
      const { writeFile } = promises
      const noRoom = Object.assign(new Error(code), { code, syscall: 'write' })
      const fullDisk = jest
        .spyOn(promises, 'writeFile')
        .mockImplementation((path, ...rest) => (path === file ? writeFile(path, ...rest) : Promise.reject(noRoom)))
      let savedBytes = 0
      const saveUntilCompaction = async (): Promise<void> => {
        for (let n = 1; n <= 20; n++) {
          savedBytes = statSync(file).size
          a.set('last', { n, padding: 'x'.repeat(40_000) })
          await saved('a')
        }
      }
      await expect(saveUntilCompaction()).rejects.toThrow(code)
      expect(statSync(file).size).toBe(savedBytes)
      fullDisk.mockRestore()
      await retire('a')
      expect(statSync(file).size).toBeLessThan(savedBytes)
      expect(contentOf(deployment.join('a', { file }))).toMatchObject({ first: 1, last: {} })
    },
  )

  it("rejects another map's file, or a directory in place of a file", async () => {
    deployment.join('a', fileOf('a')).set('x', 1)
    await saved('a')
    expect(() => createSharedMap(cluster.gossip('a'), 'other', fileOf('a'))).toThrow(/belongs to map "flags"/)
    expect(() => createSharedMap(cluster.gossip('a'), 'other', { file: folder })).toThrow(ConfigError)
  })

  it('rejects replicated() and reports one diagnostic while the file is unwritable, then recovers', async () => {
    const a = deployment.join('a', fileOf('a'))
    mkdirSync(fileOf('a').file)
    a.set('x', 'late')
    await expect(saved('a')).rejects.toThrow(ReplicationError)
    await expect(saved('a')).rejects.toThrow(/cannot save/)
    rmSync(fileOf('a').file, { recursive: true })
    await saved('a')
    expect(readFileSync(fileOf('a').file, 'utf8')).toContain('late')
    expect(deployment.diagnosticsOf('map-file')).toHaveLength(1)
  })

  it('causes no unhandled rejection if replicated() is called after stop() and the file is unwritable', async () => {
    const source = `
      import { mkdirSync } from 'node:fs'
      import { createGossip } from './src/gossip/index.js'
      import { createSharedMap } from './src/features/shared-map/index.js'
      const gossip = createGossip({ cluster: 'test' })
      const map = createSharedMap(gossip, 'flags', { file: process.argv[2] })
      mkdirSync(process.argv[2])
      map.set('x', 1)
      gossip.stop().then(() => map.replicated()).catch((error) => console.log(error.name))`
    const outfile = join(folder, 'late.cjs')
    await build({
      stdin: { contents: source, resolveDir: join(__dirname, '../../..') },
      outfile,
      bundle: true,
      platform: 'node',
    })
    const { exitCode, stdout } = execaSync(process.execPath, [outfile, fileOf('a').file])
    expect([exitCode, stdout]).toEqual([0, 'LifecycleError'])
  })
})

describe('a shared map with a file, in a real process,', () => {
  const writer = (): string[] => [...sourceFlags, join(__dirname, 'fixtures/writer.ts'), fileOf('a').file]

  it('stays intact and keeps every confirmed write if the process gets a SIGKILL during a save', async () => {
    let safe = 0
    for (let kills = 0; kills < 5; kills++) {
      const { child, exited } = startNode(writer(), { stdio: ['ignore', 'pipe', 'inherit'] })
      let watcher: ReturnType<typeof watch> | undefined
      let events = 0
      for await (const line of createInterface(child.stdout!)) {
        const [word, count, size] = line.split(' ')
        if (word === 'found') {
          expect([safe, safe + 1]).toContain(Number(count))
          expect(Number(size)).toBe(kills === 0 ? 0 : 201)
        } else {
          expect(line).toMatch(/^safe/)
          safe = Number(count)
          // Each iteration waits for one more file system event, so that the kills hit different steps of a save.
          watcher ??= watch(folder, () => events++ === kills && child.kill('SIGKILL'))
        }
      }
      watcher?.close()
      expect(await exited).toEqual({ signal: 'SIGKILL' })
    }
  })

  it("saves under Node's permission model", async () => {
    const script = join(folder, 'writer.mjs')
    const banner = { js: "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url)" }
    await build({
      entryPoints: [writer().at(-2)!],
      outfile: script,
      bundle: true,
      platform: 'node',
      format: 'esm',
      banner,
    })
    const known = (flag: string): boolean => process.allowedNodeEnvironmentFlags.has(flag)
    const flags = [
      known('--permission') ? '--permission' : '--experimental-permission',
      ...['--allow-net'].filter(known),
    ]
    const { child } = startNode([...flags, '--allow-fs-read=*', `--allow-fs-write=${folder}`, script, fileOf('a').file])
    const lines: string[] = []
    for await (const line of createInterface(child.stdout!)) if (lines.push(line) === 3) child.kill()
    expect(lines.slice(0, 3)).toEqual(['found 0 0', 'safe 1', 'safe 2'])
  })

  it('keeps confirmed writes if a save is only partly written to disk', async () => {
    deployment.join('a', fileOf('a')).set('count', 7)
    await retire('a')
    const env = { ...process.env, TSX_DISABLE_CACHE: '1' }
    const { child } = startProcess('sh', ['-c', 'ulimit -f 100; exec "$@" 2>&1', 'sh', process.execPath, ...writer()], {
      env,
    })
    const lines: string[] = []
    for await (const line of createInterface(child.stdout!))
      if (lines.push(line) && line.startsWith('safe')) child.kill()
    expect(lines.slice(0, 2)).toEqual(['found 7 1', expect.stringMatching(/^problem .*EFBIG/)])
    expect(deployment.join('a', fileOf('a')).get('count')).toBe(7)
  })
})
