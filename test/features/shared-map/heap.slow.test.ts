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
