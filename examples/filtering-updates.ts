// Filters and aggregates `updates$` with ordinary RxJS operators.
//
// Two workers publish their role and load. A watcher prints role changes, an alarm for each load above 0.8, and how
// many load updates it has received from each worker. The program exits when both workers are done.
import { createGossip, ofKey } from 'grapevine-rx'
import * as t from 'io-ts'
import { concatMap, delay, filter, from, map, of, scan, take } from 'rxjs'

const schema = {
  load: t.number,
  role: t.union([t.literal('api'), t.literal('batch'), t.literal('done')]),
}
const options = { cluster: 'filtering', schema }

await using watcher = createGossip({ ...options, name: 'watcher' })

// `ofKey` narrows the value's type. Checking `kind` filters out deleted and expired values.
const loads$ = watcher.updates$.pipe(
  ofKey('load'),
  filter((update) => update.kind === 'set'),
)
const roles$ = watcher.updates$.pipe(ofKey('role'))

loads$
  .pipe(filter(({ value }) => value > 0.8))
  .subscribe(({ peer, value }) => console.log(`alarm: ${peer} is at ${(100 * value).toFixed(0)} %`))

loads$
  .pipe(
    scan((counts, { peer }) => counts.set(peer, (counts.get(peer) ?? 0) + 1), new Map<string, number>()),
    map((counts) => [...counts].map(([peer, count]) => `${peer} ${count}`).sort()),
  )
  .subscribe((counts) => console.log(`load updates so far: ${counts.join(', ')}`))

roles$.subscribe(({ peer, value, previous }) => console.log(`role of ${peer}: ${previous ?? 'none'} -> ${value}`))

const done = roles$
  .pipe(
    filter(({ value }) => value === 'done'),
    take(2),
  )
  .forEach(() => {})

await watcher.start()
const seeds = [`127.0.0.1:${watcher.address.port}`]

await using web = createGossip({ ...options, name: 'web', seeds })
await using mill = createGossip({ ...options, name: 'mill', seeds })
web.set('role', 'api')
mill.set('role', 'batch')
await Promise.all([web.start(), mill.start()])

// Space out the writes. Gossip replicates the latest state, so peers never see a value that's overwritten before it's
// pushed.
const slowly$ = (...loads: number[]) => from(loads).pipe(concatMap((load) => of(load).pipe(delay(300))))

await Promise.all([
  slowly$(0.3, 0.9, 0.4)
    .forEach((load) => web.set('load', load))
    .then(() => web.set('role', 'done')),
  slowly$(0.5, 0.7, 0.95, 0.85)
    .forEach((load) => mill.set('load', load))
    .then(() => mill.set('role', 'done')),
])
await done
