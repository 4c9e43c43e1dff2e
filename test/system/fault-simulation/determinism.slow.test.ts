import { drawSimulation, runSimulation, type FaultSimulation } from './simulation/index.js'
import type { Step } from './checkers/index.js'

test('running a simulation twice with the same seed produces identical steps', () => {
  const logOf = (simulation: FaultSimulation): string[] => {
    const log: string[] = []
    const text = (part: unknown): string =>
      JSON.stringify(part, (key, value: unknown) =>
        key === 'channel' ? undefined : value === Infinity ? 'Infinity' : value,
      )
    runSimulation(simulation, ({ node, input, effects }: Step, nowMs) => {
      log.push(`${nowMs} ${node.own.name} ${text(input)} -> ${text(effects)}`)
    })
    return log
  }
  for (const seed of [3, 10]) {
    const log = logOf(drawSimulation(seed))
    expect(log.length).toBeGreaterThan(500)
    expect(logOf(drawSimulation(seed))).toEqual(log)
  }
  expect(logOf(drawSimulation(3)).join('\n')).not.toBe(logOf({ ...drawSimulation(3), seed: 4 }).join('\n'))
})
