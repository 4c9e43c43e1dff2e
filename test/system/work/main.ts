// Prints how much more work each operation takes beside unrelated state than in an empty cluster, as lines of JSON.
//
//   node scripts/run-bundled.mjs test/system/work/main.ts [--with BACKGROUND]... [--only OPERATION]... [--seed 1]
import { type Work, workOf } from './count.js'
import { parseArgs } from 'node:util'
import { Subscription } from 'rxjs'
import { backgrounds } from './backgrounds.js'
import { operations } from './operations.js'
import { newWorld, times, type World } from './world.js'

const { values: flags } = parseArgs({
  options: {
    with: { type: 'string', multiple: true, default: Object.keys(backgrounds) },
    only: { type: 'string', multiple: true, default: Object.keys(operations) },
    seed: { type: 'string', default: '1' },
  },
})

/** A long turn has more steps, because its cost per step may grow with their number. */
const stepCounts = { 'one long turn': 2000, 'many turns': 500 }
type Mode = keyof typeof stepCounts

const stepsMs = 100

const measure = (world: World, name: string, mode: Mode): Work => {
  const { cluster } = world
  const run = { ...world, count: stepCounts[mode], id: `${name} in ${mode}:`, subscriptions: new Subscription() }
  const { step, isDone } = operations[name]!(run)
  cluster.advanceBy(1000)
  // Virtual time stands still in a plain loop, so no timer would ever be late. Hold the timers, and move the clock.
  if (mode === 'one long turn') {
    cluster.pause('a')
    cluster.advanceBy(1200)
  }
  const work = workOf(() => {
    times(run.count, (index) => {
      step(index)
      cluster.advanceBy(stepsMs / run.count)
    })
    if (mode === 'one long turn') cluster.resume('a')
    if (cluster.runUntil(isDone, 10_000) === undefined) throw new Error(`"${name}" in ${mode} had no effect`)
  })
  run.subscriptions.unsubscribe()
  cluster.advanceBy(1000)
  return work
}

const livedIn = newWorld(Number(flags.seed))
for (const name of flags.with) backgrounds[name]!(livedIn)
livedIn.cluster.advanceBy(10_000)

for (const operation of flags.only) {
  for (const mode of Object.keys(stepCounts) as Mode[]) {
    const alone = measure(newWorld(Number(flags.seed)), operation, mode)
    const beside = measure(livedIn, operation, mode)
    const ratioOf = (count: keyof Work): number => Number((beside[count] / alone[count]).toFixed(2))
    console.log(JSON.stringify({ operation, mode, blocks: ratioOf('blocks'), bytes: ratioOf('bytes') }))
  }
}
