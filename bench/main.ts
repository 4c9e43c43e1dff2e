import { runBusyWriters, runClusters } from './all-runs.js'
import { busyWriterTable } from './busy-writer-table.js'
import { detectionTable, falseFailuresTable } from './detection/tables.js'
import { writeTable } from './document.js'
import { type Benchmark, type Flags, help, parseFlags } from './flags.js'
import { documentPath } from './folders.js'
import { idleFigures } from './idle/measure.js'
import { idleTable } from './idle/table.js'
import { ownershipTable } from './ownership.js'
import { messagingTables, stopMessaging } from './messages/main.js'
import { stopAll } from './runs.js'
import { clusterTable } from './table.js'

/** Each function runs one benchmark and returns its tables in Markdown. */
const run: Readonly<Record<Benchmark, (flags: Flags) => string | Promise<string>>> = {
  cluster: async (flags) => clusterTable(await runClusters(flags)),
  detection: ({ sizes }) => detectionTable(sizes),
  'false-failures': ({ sizes }) => falseFailuresTable(sizes),
  idle: async () => idleTable(await idleFigures()),
  'busy-writer': async (flags) => busyWriterTable(await runBusyWriters(flags)),
  ownership: ({ runs }) => ownershipTable([3, 10, 30], 5 * runs),
  messages: ({ runs }) => messagingTables(runs),
}

const main = async (flags: Flags): Promise<void> => {
  for (const name of flags.benchmarks) {
    console.log(`${name} ...`)
    const table = await run[name](flags)
    console.log(`\n${table}\n`)
    if (flags.write) writeTable(documentPath, name, table)
  }
}

for (const [signal, code] of [
  ['SIGINT', 130],
  ['SIGTERM', 143],
] as const) {
  process.on(signal, () => {
    stopAll()
    stopMessaging()
    process.exit(code)
  })
}

try {
  const flags = parseFlags(process.argv.slice(2))
  if (flags.help) console.log(help)
  else await main(flags)
} catch (cause) {
  stopAll()
  stopMessaging()
  console.error(cause instanceof Error ? cause.message : cause)
  process.exitCode = 1
}
