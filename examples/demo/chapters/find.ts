import { names } from '../timeline.js'
import { type Stage, addressOf, each, isKind, isMembership, msAfter, need, others, seed, victim } from './stage.js'

export async function findEachOther({ fleet, journal, timeline, results }: Stage): Promise<void> {
  timeline.chapter(
    '1. Five processes find each other',
    'They start with just one seed address, and discover the rest through gossip.',
  )
  for (const name of names) fleet.launch(name)
  need(await journal.expect(each(names, 'come up', isKind('ready')), 0))

  const orderedMs = fleet.order(seed, { kind: 'start', port: 0, seeds: [], values: {} })
  const seeds = [await addressOf(journal, seed, orderedMs)]
  const startMs = performance.now()
  timeline.mark(startMs, 'startup')
  for (const name of others(seed)) {
    const values = name === victim ? { mood: 'cheerful', draft: 'page one' } : {}
    fleet.order(name, { kind: 'start', port: 0, seeds, values })
  }
  const meetings = names.flatMap((by) =>
    others(by).map((peer) => ({ by, what: `discover ${peer}`, matches: isMembership('joined', peer) })),
  )
  const { seen, missing } = await journal.expect(meetings, startMs)
  const metAll = names.map((name) =>
    Math.max(
      ...msAfter(
        startMs,
        seen.filter(({ by }) => by === name),
      ),
    ),
  )
  results.check('found', missing)
  results.measured('discovered all peers', metAll.filter(Number.isFinite), 'after startup')
}
