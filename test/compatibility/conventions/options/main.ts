// Runs the options table and sends the results to `options.slow.test.ts`, because Jest can't load NestJS or Angular.
import { adapterTables } from './adapters.js'
import { featureTables } from './features.js'
import { nestTables } from './nestjs.js'
import { nodeTables } from './node.js'
import { outputTables } from './outputs.js'
import { simulatorTables } from './simulator.js'
import { type Effects, effectsOf } from './table.js'

export interface Result {
  readonly caller: string
  readonly types: readonly string[]
  readonly option: string
  readonly effects: Effects
}

const tables = [nodeTables, outputTables, featureTables, simulatorTables, adapterTables, nestTables].flat()

const runTables = async (): Promise<Result[]> => {
  const results: Result[] = []
  for (const { caller, types, rows } of tables) {
    for (const [option, row] of Object.entries(rows))
      results.push({ caller, types, option, effects: await effectsOf(option, row) })
  }
  return results
}

process.setMaxListeners(0) // each row of `shutDownOnSignal` adds some
process.on('message', () => void runTables().then((results) => process.send?.(results)))
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'))
