import { drawStorm, runStorm, type Storm } from './storm/index.js'
import type { Step } from './checkers/index.js'

test('the same seed makes the same run, bit for bit', () => {
  const logOf = (storm: Storm): string[] => {
    const log: string[] = []
    const text = (part: unknown): string =>
      JSON.stringify(part, (key, value: unknown) =>
        key === 'channel' ? undefined : value === Infinity ? 'Infinity' : value,
      )
    runStorm(storm, ({ node, input, effects }: Step, nowMs) => {
      log.push(`${nowMs} ${node.own.name} ${text(input)} -> ${text(effects)}`)
    })
    return log
  }
  for (const seed of [3, 10]) {
    const log = logOf(drawStorm(seed))
    expect(log.length).toBeGreaterThan(500)
    expect(logOf(drawStorm(seed))).toEqual(log)
  }
  expect(logOf(drawStorm(3)).join('\n')).not.toBe(logOf({ ...drawStorm(3), seed: 4 }).join('\n'))
})
