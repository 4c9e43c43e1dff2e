import fc from 'fast-check'
import { applyUpdate, type StateUpdate, updateBetween } from '../../../src/features/entities/cluster/patches.js'
import { Games, initial } from './games.js'

/** Lines repeat, and have characters that take two code units, so that matches are ambiguous and may split a pair. */
const line = fc
  .tuple(fc.constantFrom('ab', '😀', 'c"\\'), fc.nat(80), fc.nat(9))
  .map(([part, count, n]) => `${part.repeat(count)}${n}`)
const edit = fc.record({ at: fc.nat(40), removed: fc.nat(3), added: fc.array(line, { maxLength: 3 }) })

/** The texts of a state, before and after each edit. */
const history = fc
  .tuple(fc.array(line, { minLength: 20, maxLength: 40 }), fc.array(edit, { minLength: 2, maxLength: 6 }))
  .map(([first, edits]) => {
    const lines = [...first]
    const texts = [JSON.stringify(lines)]
    for (const { at, removed, added } of edits) {
      lines.splice(at, removed, ...added)
      texts.push(JSON.stringify(lines))
    }
    return texts
  })

const overTheWire = (update: StateUpdate): StateUpdate =>
  JSON.parse(Buffer.from(JSON.stringify(update)).toString()) as StateUpdate

test('an update gives the new state from the one before, and no wrong state from any other', () => {
  fc.assert(
    fc.property(history, (texts) => {
      for (let i = 1; i < texts.length; i++) {
        const update = overTheWire(updateBetween(texts[i - 1]!, texts[i]!))
        expect(applyUpdate(texts[i - 1]!, update)).toBe(texts[i])
        for (const other of [...texts, null]) expect([texts[i], undefined]).toContain(applyUpdate(other, update))
      }
    }),
    { numRuns: 50 },
  )
})

test.each<[string, (lines: string[]) => string[]]>([
  ['drops the first line and adds one', (lines) => [...lines.slice(1), 'a new line']],
  ['moves a late line to the front', (lines) => [lines[900]!, ...lines.filter((_, i) => i !== 900)]],
  ['changes ten lines', (lines) => lines.map((text, i) => (i % 100 === 50 ? `!${text}` : text))],
])('the patch of 100 kB is small if a command %s', (_, change) => {
  const lines = Array.from({ length: 1000 }, (_, i) => `line ${i} `.padEnd(100, '.'))
  const update = updateBetween(JSON.stringify(lines), JSON.stringify(change(lines)))
  expect(JSON.stringify(update).length).toBeLessThan(1500)
})

test('a small change of a large entity sends few bytes, however many subscribe', async () => {
  const games = new Games({})
  const lengths: number[] = []
  await games.settle(games.latest.dispatch('x', 'note', 'x'.repeat(100_000)))
  for (let i = 0; i < 30; i++)
    games
      .on('abc'[i % 3]!)
      .state$('x')
      .subscribe(({ log } = initial) => lengths.push(log.length))
  await games.cluster.advanceByAsync(100)
  const sentBytes = () =>
    games.cluster.names.reduce((sum, host) => sum + games.cluster.gossip(host).traffic.sent.bytes, 0)
  const before = sentBytes()
  await games.settle(games.latest.dispatch('x', 'note', 'hello'))
  await games.cluster.advanceByAsync(10)
  expect(lengths.filter((length) => length === 2)).toHaveLength(30)
  expect(sentBytes() - before).toBeLessThan(5000)
})
