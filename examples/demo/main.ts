// `npm run demo`: five local processes discover each other, share values, crash, restart and leave.
//
// They all use the default settings. The parent measures from sending a command to receiving a report, so the times are
// upper bounds. The demo takes about 30 seconds (longer on a busy machine), and exits with 0 only if all checks pass.
import { styleText } from 'node:util'
import { defaults } from 'grapevine-rx'
import { falseAlarms } from './chapters/false-alarms.js'
import { expire } from './chapters/expire.js'
import { fail } from './chapters/fail.js'
import { findEachOther } from './chapters/find.js'
import { leave } from './chapters/leave.js'
import { restart } from './chapters/restart.js'
import type { Stage } from './chapters/stage.js'
import { write } from './chapters/write.js'
import { Fleet } from './fleet.js'
import { Journal } from './journal.js'
import { Results } from './results.js'
import { Timeline } from './timeline.js'

let interrupted = false
const journal = new Journal()
const timeline = new Timeline()
const fleet = new Fleet(journal)
const stage: Stage = { fleet, journal, timeline, results: new Results() }

async function play(): Promise<void> {
  console.log(
    `${styleText('bold', 'grapevine-rx')}: five processes, default settings (a gossip round every ${defaults.tuning.roundIntervalMs} ms)`,
  )
  console.log(
    styleText('dim', 'The parent process measures each time, from sending a command to receiving the report.'),
  )
  await findEachOther(stage)
  await write(stage)
  await expire(stage)
  const killedMs = await fail(stage)
  const restartedMs = await restart(stage)
  await leave(stage)
  await falseAlarms(stage, killedMs, restartedMs)
}

const isInterrupted = (): boolean => interrupted

async function main(): Promise<number> {
  journal.observations$.subscribe({
    next: ({ by, report, atMs }) => timeline.saw(by, report, atMs),
    error: () => {}, // handled below, because it also rejects `play`
  })
  const failed = await play().then(
    () => undefined,
    (cause: unknown) => (cause instanceof Error ? cause.message : String(cause)),
  )
  if (isInterrupted()) return new Promise<never>(() => {}) // the signal handler will exit
  await fleet.killAll()
  if (failed !== undefined) console.log(`\n${styleText('red', failed)}`)
  stage.results.print()
  const ok = failed === undefined && stage.results.ok
  const summary = ok ? styleText('green', 'All checks passed') : styleText('red', 'Some checks failed')
  console.log(`\n${summary} (${(performance.now() / 1000).toFixed(0)} s).`)
  return ok ? 0 : 1
}

for (const [signal, code] of [
  ['SIGINT', 130],
  ['SIGTERM', 143],
] as const) {
  process.once(signal, () => {
    interrupted = true
    console.log('\nInterrupted: stopping all processes')
    void fleet.killAll().then(() => process.exit(code))
  })
}

process.exit(await main())
