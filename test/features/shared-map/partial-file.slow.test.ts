import { mkdtempSync, promises, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { MapDeployment } from './support.js'

let folder: string
let deployment: MapDeployment
const fileOf = (disk: string) => ({ file: join(folder, `${disk}.json`) })
const headerOf = (disk: string): unknown => JSON.parse(readFileSync(fileOf(disk).file, 'utf8').split('\n')[0]!)
const saved = (host: string): Promise<unknown> => deployment.on(host).replicated({ peers: 0 })
const sizeOf = (host: string): number | undefined =>
  deployment.on(host).isReady ? deployment.on(host).entries().size : undefined

/** Switches off `a`, the only holder, while `b` and `c` are copying the map to their files. */
beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'partial-file-'))
  deployment = new MapDeployment()
  const a = deployment.join('a', fileOf('a'), { machine: 'a' })
  for (let i = 0; i < 300; i++) a.set(`key-${i}`, 'x'.repeat(1000))
  await saved('a')
  deployment.cluster.network.setLinks({ latencyMs: 5, bytesPerSecond: 100_000 })
  for (const host of ['b', 'c']) deployment.start(host, fileOf(host))
  deployment.cluster.advanceBy(1500)
  deployment.switchOff('a')
  deployment.cluster.advanceBy(15_000)
  for (const host of ['b', 'c']) await saved(host)
})

afterEach(async () => {
  for (const host of deployment.cluster.names) await saved(host)
  rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
})

test("a process that starts from the lost holder's file completes the other copies, and their files", async () => {
  deployment.join('new', fileOf('a'))
  deployment.untilSync(() => sizeOf('b') !== undefined && sizeOf('c') !== undefined)
  expect(['new', 'b', 'c'].map(sizeOf)).toEqual([300, 300, 300])
  await saved('b')
  expect(headerOf('b')).not.toHaveProperty('isPartial')
})

test("a file that can't be replaced stops counting as partial once the copy is complete", async () => {
  const rename = jest.spyOn(promises, 'rename').mockRejectedValue(new Error('EBUSY'))
  deployment.join('new', fileOf('a'))
  deployment.untilSync(() => sizeOf('b') !== undefined)
  await saved('b').finally(() => rename.mockRestore())
  expect(headerOf('b')).toEqual({ format: 1, map: 'flags', purgedUntilMs: 0 })
})

test("a file that was saved during the first copy doesn't count as a full copy", () => {
  expect(headerOf('b')).toMatchObject({ isPartial: true })
  deployment.crash('b')
  deployment.start('b', fileOf('b'))
  deployment.cluster.advanceBy(15_000)
  expect(['b', 'c'].map(sizeOf)).toEqual([undefined, undefined])
})
