import { styleText } from 'node:util'
import { list } from '../results.js'
import { names } from '../timeline.js'
import {
  type Stage,
  addressOf,
  each,
  isKind,
  isMembership,
  isUpdate,
  look,
  msAfter,
  need,
  others,
  seed,
  victim,
} from './stage.js'

export async function restart({ fleet, journal, timeline, results }: Stage): Promise<number> {
  timeline.chapter(
    '5. The crashed process restarts',
    `${victim} comes back with the same name and port, but no state. This time it sets a mood and no draft.`,
  )
  const port = Number((await addressOf(journal, victim, 0)).split(':').at(-1))
  const seeds = [await addressOf(journal, seed, 0)]
  const launchMs = performance.now()
  fleet.launch(victim)
  need(await journal.expect(each([victim], 'come up again', isKind('ready')), launchMs))

  const startMs = fleet.order(victim, { kind: 'start', port, seeds, values: { mood: 'rested' } })
  timeline.mark(startMs, 'the restart')
  await addressOf(journal, victim, startMs)
  const returned = journal.expect(
    each(others(victim), `see that ${victim} has restarted`, isMembership('restarted', victim)),
    startMs,
  )
  const told = journal.expect(
    [
      ...each(others(victim), `receive ${victim}'s new mood`, isUpdate('set', victim, 'mood', 'rested')),
      ...others(victim).map((peer) => ({
        by: victim,
        what: `discover ${peer}`,
        matches: isMembership('joined', peer),
      })),
      ...each([victim], "receive bob's mood", isUpdate('set', 'bob', 'mood', 'curious')),
    ],
    startMs,
  )
  const { seen, missing } = await returned
  results.measured('saw it restart', msAfter(startMs, seen), 'after the restart')
  const news = await told
  const views = await look({ fleet, journal }, names)
  const outdated = others(victim).filter((name) => Object.keys(views.get(name) ?? {}).length !== names.length - 1)
  results.check('restart', [
    ...missing,
    ...outdated.map((name) => `${name} does not have exactly ${names.length - 1} peers`),
  ])
  const wrong = others(victim).flatMap((name) => {
    const held = JSON.stringify(views.get(name)?.[victim])
    return held === '{"status":"alive","values":{"mood":"rested"}}'
      ? []
      : [`${name} has the wrong state for ${victim}: ${held}`]
  })
  const unread = views.get(victim)?.['bob']?.values['mood'] === 'curious' ? [] : [`${victim} does not have bob's mood`]
  results.check('values', [...news.missing, ...wrong, ...unread])
  if (wrong.length === 0) {
    timeline.line(
      victim,
      `${styleText('green', '✓')} ${list(others(victim))} see mood ${styleText('bold', '"rested"')} and no draft`,
    )
  }
  return startMs
}
