import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { MapDeployment } from './support.js'

it('a file whose entries exceed maxMapBytes opens whole and replicates, and its keys can still change', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'shared-map-'))
  const file = join(folder, 'flags.json')
  const entries = JSON.stringify(Array.from({ length: 100 }, (_, i) => [`key-${i}`, 1_700_000_000_000_000, 7, i]))
  writeFileSync(file, `{"format":1,"map":"flags","purgedUntilMs":0}\n${entries}\n`)
  const maxMapBytes = 2 * entries.length
  const deployment = new MapDeployment()
  const a = deployment.join('a', { file, maxMapBytes })
  const b = deployment.join('b', { maxMapBytes })
  expect([a.entries().size, b.entries().size]).toEqual([100, 100])

  expect(() => b.set('new', 1)).toThrow('raise maxMapBytes')
  expect(() => b.delete('new')).toThrow('cannot delete "new"')
  b.set('key-1', 1_000_000)
  b.delete('key-2')
  await deployment.cluster.settle(b.replicated())
  expect([a.get('key-1'), a.get('key-2')]).toEqual([1_000_000, undefined])
  await a.replicated({ peers: 0 })
  deployment.cluster.crash('a')
  rmSync(folder, { recursive: true })
})
