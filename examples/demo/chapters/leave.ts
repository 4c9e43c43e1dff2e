import { styleText } from 'node:util'
import { list } from '../results.js'
import { type Stage, each, isMembership, look, msAfter, others, seed } from './stage.js'

export async function leave({ fleet, journal, timeline, results }: Stage): Promise<void> {
  timeline.chapter(
    '6. A process leaves gracefully',
    `${seed}, the seed, says goodbye and exits. The others no longer need it.`,
  )
  timeline.line(seed, '▸ leaves')
  const leaveMs = fleet.order(seed, { kind: 'leave' })
  timeline.mark(leaveMs, 'leave()')
  const rest = others(seed)
  const left = isMembership('left', seed)
  const { seen, missing } = await journal.expect(each(rest, `see that ${seed} has left`, left), leaveMs)
  results.measured('saw it leave', msAfter(leaveMs, seen), 'after leave()')
  const exit = await fleet.exit(seed)
  results.check('left', [...missing, ...(exit === 0 ? [] : [`${seed} exited with ${exit}`])])

  const watchMs = Math.ceil(results.longestMs('reported a failure') / 1000 + 1) * 1000
  timeline.line(seed, styleText('dim', `(waiting ${watchMs / 1000} s to check that nobody reports a failure)`))
  await journal.watch(leaveMs + watchMs - performance.now())
  const views = await look({ fleet, journal }, rest)
  const blamed = await journal.past(({ report }) => isMembership('failed', seed)(report))
  results.check('polite', [
    ...blamed.map(({ by }) => `${by} marked ${seed} failed`),
    ...rest.flatMap((name) => {
      const status = views.get(name)?.[seed]?.status
      return status === 'left' ? [] : [`${name} lists ${seed} as ${status ?? 'unknown'}`]
    }),
  ])
  if (blamed.length === 0)
    timeline.line(seed, `${styleText('green', '✓')} no failure reported: ${list(rest)} list it as left`)
}
