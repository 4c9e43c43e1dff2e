import * as fc from 'fast-check'
import { VersionedMap } from '../../../src/gossip/core/state/maps/versioned-map.js'
import { entriesWithPrefix } from '../../../src/gossip/node/values/key-index.js'

test('entriesWithPrefix finds the same entries as a scan, however writes and searches are interleaved', async () => {
  const action = fc.tuple(fc.constantFrom('write', 'drop', 'search', 'search'), fc.nat(200), fc.nat(150))
  await fc.assert(
    fc.property(fc.array(action, { size: 'medium' }), (actions) => {
      const map = new VersionedMap()
      let version = 0
      for (const [kind, first, count] of actions) {
        const keys = Array.from({ length: count }, (_, i) => `${(first + i) % 7 === 0 ? '\0' : ''}${first + i}`)
        if (kind === 'write')
          for (const key of keys)
            map.put({ key, version: ++version, kind: 'set', value: 1, deadlineMs: Infinity, bytes: 1 })
        else if (kind === 'drop') for (const entry of keys.flatMap((key) => map.get(key) ?? [])) map.drop(entry)
        else
          for (const prefix of ['', String(first % 20), String(first)]) {
            const found = Array.from(
              entriesWithPrefix({ entries: map, maxVersion: version }, prefix),
              ({ version }) => version,
            ).sort((a, b) => a - b)
            const scanned = [...map].filter(({ key }) => key.startsWith(prefix) && !key.startsWith('\0'))
            expect(found.join()).toBe(scanned.map(({ version }) => version).join())
          }
      }
    }),
    { numRuns: 30 },
  )
})
