import { execaNode } from 'execa'
import { operations } from './operations.js'

interface Row {
  readonly operation: string
  readonly mode: string
  readonly blocks: number
  readonly bytes: number
}

/** Leaves room for lookups in larger trees and heaps, and for routing a write once per kind of subscriber. */
const maxRatio = 2

test('no operation does more than twice the work beside unrelated state and subscribers', async () => {
  const { stdout } = await execaNode('scripts/run-bundled.mjs', ['test/system/work/main.ts'], { lines: true })
  const rows = stdout.map((line) => JSON.parse(line) as Row)
  expect(rows).toHaveLength(2 * Object.keys(operations).length)
  expect(rows.filter(({ blocks, bytes }) => !(blocks <= maxRatio && bytes <= maxRatio))).toEqual([])
}, 600_000)
