import { styleText } from 'node:util'
import { type Stage, each, isUpdate, msAfter, others } from './stage.js'

export async function expire({ fleet, journal, timeline, results }: Stage): Promise<void> {
  const ttlMs = 5000
  timeline.chapter(
    '3. A key that expires',
    'dan sets a key with a 5-second TTL. Each process expires it using its own clock.',
  )
  timeline.line('dan', `▸ sets lease to ${styleText('bold', '"mine"')} with a TTL of ${ttlMs} ms`)
  const setMs = fleet.order('dan', { kind: 'set', key: 'lease', value: 'mine', ttlMs })
  timeline.mark(setMs, 'the write')
  const readers = others('dan')
  const came = journal.expect(each(readers, "receive dan's lease", isUpdate('set', 'dan', 'lease', 'mine')), setMs)
  const gone = isUpdate('expired', 'dan', 'lease')
  const went = journal.expect(each(readers, "see dan's lease expire", gone), setMs)
  const coming = await came
  results.check('came', coming.missing)
  results.measured('received an expiring key', msAfter(setMs, coming.seen), 'after the write')
  const { seen, missing } = await went
  results.check('went', missing)
  results.measured('expired it', msAfter(setMs + ttlMs, seen), `after its ${ttlMs} ms TTL ran out`)
}
