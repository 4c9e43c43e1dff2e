import { styleText } from 'node:util'
import { type Stage, each, isUpdate, msAfter, others } from './stage.js'

export async function write({ fleet, journal, timeline, results }: Stage): Promise<void> {
  timeline.chapter('2. A write reaches every process', 'bob sets a value, and gossip spreads it.')
  const value = 'curious'
  timeline.line('bob', `▸ sets mood to ${styleText('bold', JSON.stringify(value))}`)
  const setMs = fleet.order('bob', { kind: 'set', key: 'mood', value })
  timeline.mark(setMs, 'the write')
  const learnt = isUpdate('set', 'bob', 'mood', value)
  const { seen, missing } = await journal.expect(each(others('bob'), "receive bob's mood", learnt), setMs)
  results.check('write', missing)
  results.measured('received a write', msAfter(setMs, seen), 'after the write')
}
