import { join } from 'node:path'
import { execa } from 'execa'
import { sourceFlags } from '../../support/node-flags.js'

const run = async <T>(fixture: string, ...args: string[]): Promise<T> => {
  const flags = [...sourceFlags, '--expose-gc', '--max-old-space-size=256']
  const { stdout } = await execa(process.execPath, [...flags, join(__dirname, 'fixtures', fixture), ...args])
  return JSON.parse(stdout) as T
}

it.each(['memory', 'store'])(
  '20,000 pending replicated() calls take under 1 kB each, for a map in %s',
  async (kind) => {
    const { bytes, resolved } = await run<{ bytes: number; resolved: number }>('pending.ts', kind)
    expect(resolved).toBe(20_000)
    expect(bytes).toBeLessThan(1000)
  },
  60_000,
)

describe('maxMapBytes', () => {
  interface Filled {
    readonly count: number
    readonly refusal: string
    readonly bytes: number
  }

  it.each([
    'numbers',
    'objects',
    'ttls',
    'expiredTtls',
    'pairs',
    'rewrittenPairs',
    'zodPairs',
    'zodChanged',
    'zodDates',
    'letterIds',
    'integers',
    'sessions',
    'countsById',
    'smallRecords',
    'records',
    'emoji',
    'deletions',
  ])(
    'is close to the heap that a map full of %s takes',
    async (kind) => {
      const maxMapBytes = 16_000_000
      const { refusal, bytes } = await run<Filled>('filler.ts', kind, String(maxMapBytes))
      expect(refusal).toBe('maxMapBytes')
      expect(bytes / maxMapBytes).toBeLessThan(1.2)
      expect(bytes / maxMapBytes).toBeGreaterThan(0.5)
    },
    60_000,
  )

  it('refuses small entries before they exhaust a 256 MB heap, by default', async () => {
    const { refusal, count } = await run<Filled>('filler.ts', 'numbers')
    expect(refusal).toBe('maxMapBytes')
    expect(count).toBeGreaterThan(700_000)
  }, 120_000)
})
