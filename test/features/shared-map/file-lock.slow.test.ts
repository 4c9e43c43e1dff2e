import {
  lstatSync,
  mkdtempSync,
  promises,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { ConfigError } from '../../../src/gossip/index.js'
import { createJobs } from '../../../src/features/jobs/index.js'
import { createMessages } from '../../../src/features/messages/index.js'
import { createSharedMap, type SharedMap } from '../../../src/features/shared-map/index.js'
import { type SimulatedCluster, simulationEpochMs } from '../../../src/tools/testing/index.js'
import { sourceFlags } from '../../support/node-flags.js'
import { startNode } from '../../support/processes.js'
import { contentOf, MapDeployment } from './support.js'

let folder: string
let file: string
let deployment: MapDeployment
let cluster: SimulatedCluster

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'shared-map-'))
  file = join(folder, 'flags.json')
  deployment = new MapDeployment()
  cluster = deployment.cluster
})

afterEach(() => {
  jest.restoreAllMocks()
  jest.useRealTimers()
  rmSync(folder, { recursive: true })
})

/** Starts a process that uses the file and has no peers. */
const joinAlone = (host: string): SharedMap => deployment.join(host, { file }, { seeds: [] })

const save = (map: SharedMap, key: string): Promise<unknown> => {
  map.set(key, true)
  return map.replicated({ peers: 0 })
}

const savedKeys = (): string[] => {
  for (const host of cluster.names) cluster.crash(host)
  return Object.keys(contentOf(joinAlone('reader'))).sort()
}

describe("a map's file lock", () => {
  it("refuses a second process, and doesn't save that process's writes", async () => {
    const first = joinAlone('first')
    await save(first, 'first')
    const second = deployment.start('second', { file }, { seeds: [] })
    second.set('second', true)
    const refusal = second.ready().catch((error: unknown) => error)
    await cluster.advanceByAsync(7000)
    expect(await refusal).toEqual(expect.any(ConfigError))
    expect(deployment.messagesOf('map-file')).toContainEqual(
      expect.stringContaining(`in use by process ${process.pid}`),
    )
    await save(first, 'later')
    expect(savedKeys()).toEqual(['first', 'later'])
  })

  it("refuses a second process while the first hasn't started its node yet", async () => {
    jest.useFakeTimers({ doNotFake: ['setImmediate', 'nextTick'] })
    const first = createSharedMap(cluster.prepare('first', { seeds: [] }), 'flags', { file })
    const pass = (seconds: number): void => {
      for (let i = 0; i < seconds; i++) {
        cluster.advanceBy(1000)
        jest.advanceTimersByTime(1000)
      }
    }
    pass(10)
    const second = deployment.start('second', { file }, { seeds: [] })
    const outcome = second.ready().catch((error: unknown) => error)
    pass(7)
    expect(await outcome).toEqual(expect.any(ConfigError))
    cluster.run('first')
    cluster.advanceBy(100)
    expect(jest.getTimerCount()).toBe(0)
    await save(first, 'first')
    expect(savedKeys()).toEqual(['first'])
  })

  it("doesn't keep a process alive if its node never starts", async () => {
    const { exited } = startNode([...sourceFlags, join(__dirname, 'fixtures/idle.ts'), file], { stdio: 'inherit' })
    await exited
    expect(readdirSync(`${file}.grapevine-lock`)).toHaveLength(1)
  })

  it.each(['exists', "doesn't exist yet"])('refuses a process that uses a symlink to a file that %s', async (state) => {
    const link = join(folder, 'link.json')
    symlinkSync('flags.json', link)
    const first = joinAlone('first')
    if (state === 'exists') await save(first, 'first')
    const second = deployment.start('second', { file: link }, { seeds: [] })
    await expect(cluster.settle(second.ready())).rejects.toThrow('in use by process')
  })

  it("saves to a symlink's target, and keeps the link", async () => {
    const link = join(folder, 'link.json')
    symlinkSync('flags.json', link)
    await save(deployment.join('a', { file: link }), 'saved')
    expect([lstatSync(link).isSymbolicLink(), savedKeys()]).toEqual([true, ['saved']])
  })

  it('works next to a FILE.lock that flock has left', async () => {
    writeFileSync(`${file}.lock`, '')
    await save(joinAlone('a'), 'saved')
    expect(savedKeys()).toEqual(['saved'])
  })

  it('still delivers messages to a process that it has refused', async () => {
    joinAlone('first')
    const gossip = cluster.prepare('second', { seeds: ['first'] })
    gossip.diagnostics$.subscribe()
    createSharedMap(gossip, 'flags', { file })
    createMessages(gossip).answer('ping', () => 'pong')
    const sender = createMessages(cluster.gossip('first'))
    cluster.run('second')
    cluster.advanceBy(8000)
    expect(await cluster.settle(sender.request('second:7000', 'ping', 0))).toBe('pong')
  })

  it('refuses a second process that runs jobs', async () => {
    const work = jest.fn()
    createJobs(cluster.start('first', { seeds: [] }), { file })
    const second = cluster.start('second', { seeds: [] })
    second.diagnostics$.subscribe()
    await expect(cluster.settle(createJobs(second, { file }).once('import', work))).rejects.toThrow(ConfigError)
    expect(work).not.toHaveBeenCalled()
  })

  it('refuses a file that another map has written while we waited for it', async () => {
    const other = createSharedMap(cluster.start('other', { seeds: [] }), 'other', { file })
    const refusal = deployment
      .start('next', { file }, { seeds: [] })
      .ready()
      .catch((error: unknown) => error)
    await save(other, 'kept')
    cluster.crash('other')
    expect(await cluster.settle(refusal)).toMatchObject({
      message: expect.stringContaining('belongs to map') as string,
    })
  })

  it('lets a new process wait for one that is about to leave', async () => {
    const old = joinAlone('old')
    const next = deployment.start('next', { file }, { seeds: [] })
    cluster.advanceBy(3000)
    await save(old, 'last')
    await deployment.leave('old')
    cluster.advanceBy(300)
    expect([next.isReady, contentOf(next)]).toEqual([true, { last: true }])
  })

  it.each([0, -3_600_000, 3_600_000])(
    'delays a restart with the same PID by about 5 s at most, if the clock has moved by %i ms',
    async (clockOffsetMs) => {
      await save(joinAlone('killed'), 'kept')
      // A simulated crash releases the lock, whereas a killed container leaves it behind.
      renameSync(`${file}.grapevine-lock`, `${file}.aside`)
      cluster.crash('killed')
      renameSync(`${file}.aside`, `${file}.grapevine-lock`)
      const restarted = deployment.start('restarted', { file }, { clockOffsetMs })
      cluster.advanceBy(5300)
      expect([restarted.isReady, contentOf(restarted)]).toEqual([true, { kept: true }])
    },
  )

  it("doesn't delay a restart after a real process is killed", async () => {
    const writer = [...sourceFlags, join(__dirname, 'fixtures/writer.ts'), file]
    const { child, exited } = startNode(writer, { stdio: ['ignore', 'pipe', 'inherit'] })
    for await (const line of createInterface(child.stdout!)) if (line.startsWith('safe')) child.kill('SIGKILL')
    await exited
    expect(readdirSync(`${file}.grapevine-lock`)).toHaveLength(1)
    const restarted = deployment.start('restarted', { file }, { clockOffsetMs: Date.now() - simulationEpochMs })
    cluster.advanceBy(100)
    expect(restarted.get('count')).toBeGreaterThan(0)
  })

  it('stops a paused process from saving after another has taken over, until that one has left', async () => {
    const paused = joinAlone('paused')
    await save(paused, 'before')
    cluster.pause('paused')
    await save(joinAlone('next'), 'next')
    cluster.resume('paused')
    await expect(save(paused, 'refused')).rejects.toThrow('in use by process')
    await deployment.leave('next')
    await save(paused, 'after')
    expect(savedKeys()).toEqual(['after', 'before', 'next', 'refused'])
  })

  it("stops a process that's paused partway through a compaction from replacing the file", async () => {
    const paused = joinAlone('paused')
    const { rename } = promises
    jest.spyOn(promises, 'rename').mockImplementationOnce(async (from, to) => {
      cluster.pause('paused')
      await save(joinAlone('next'), 'next')
      cluster.resume('paused')
      return rename(from, to)
    })
    await expect(save(paused, 'refused')).rejects.toThrow('cannot save')
    expect(readFileSync(file, 'utf8')).toMatch(/^[^\n]+\n\[\["next",/)
  })

  it('is taken again if someone removes it', async () => {
    const map = joinAlone('a')
    await save(map, 'before')
    rmSync(`${file}.grapevine-lock`, { recursive: true })
    await save(map, 'after')
    expect(readdirSync(`${file}.grapevine-lock`)).toHaveLength(1)
    expect(savedKeys()).toEqual(['after', 'before'])
  })

  it("isn't needed to append, and two processes without it keep each other's writes", async () => {
    await save(joinAlone('creator'), 'created')
    cluster.crash('creator')
    writeFileSync(`${file}.grapevine-lock`, '') // like a read-only folder, but also when the tests run as root
    const maps = [joinAlone('a'), joinAlone('b')]
    for (const i of [0, 1, 2, 3]) await save(maps[i % 2]!, `key ${i}`)
    expect(savedKeys()).toEqual(['created', 'key 0', 'key 1', 'key 2', 'key 3'])
  })
})
