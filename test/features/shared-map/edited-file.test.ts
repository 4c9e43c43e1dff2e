// People open a map's file in an editor, copy it through other tools, and save it again.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createSharedMap, type SharedMap } from '../../../src/features/shared-map/index.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'

const folder = mkdtempSync(join(tmpdir(), 'edited-file-'))
afterAll(() => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }))

/** Opens the file in a new cluster, writes to it, and returns what the map had loaded and reported. */
const open = async (file: string, values: Record<string, string>) => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.start('a')
  const problems: string[] = []
  gossip.diagnostics$.subscribe(({ kind, message }) => kind === 'map-file' && problems.push(message))
  const map: SharedMap = createSharedMap(gossip, 'flags', { file })
  await cluster.settle(map.ready())
  const loaded = Object.fromEntries(map.entries())
  for (const [key, value] of Object.entries(values)) {
    map.set(key, value)
    await map.replicated({ peers: 0 })
  }
  await gossip.stop()
  return { loaded, problems }
}

const saved = { drink: 'café', beta: 'on' }

const editedFile = async (edit: (text: string) => string | Buffer): Promise<string> => {
  const file = join(mkdtempSync(join(folder, 'map-')), 'flags.jsonl')
  await open(file, saved)
  writeFileSync(file, edit(readFileSync(file, 'utf8')))
  return file
}

test.each<[string, (text: string) => string]>([
  ['a byte order mark', (text) => `\uFEFF${text}`],
  ['CRLF line endings', (text) => text.replaceAll('\n', '\r\n')],
  ['a blank first line', (text) => `\n${text}`],
  ['a blank line after each line', (text) => text.replaceAll('\n', '\n \r\n')],
  ['spaces after the last line', (text) => `${text}  `],
])('a map file with %s loads whole, and keeps later writes', async (_, edit) => {
  const file = await editedFile(edit)
  expect(await open(file, { next: 'yes' })).toEqual({ loaded: saved, problems: [] })
  expect(await open(file, {})).toEqual({ loaded: { ...saved, next: 'yes' }, problems: [] })
})

test('a map file that was saved as Latin-1 is reported as damaged instead of changing its values', async () => {
  const file = await editedFile((text) => Buffer.from(text, 'latin1'))
  expect(await open(file, {})).toEqual({ loaded: {}, problems: [expect.stringContaining('is damaged')] })
})
