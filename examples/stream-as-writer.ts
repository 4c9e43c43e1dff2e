// `gossip.sink(key)` returns an Observer that publishes the values it receives.
//
// One node writes `load`, and another prints the updates. The first value is rejected, and 0.9 never arrives because
// it's overwritten immediately. The last value stays published after the stream completes.
import { createGossip } from 'grapevine-rx'
import * as t from 'io-ts'
import { concat, distinctUntilChanged, filter, interval, map, of, take, takeWhile } from 'rxjs'

const schema = { load: t.number }
const options = { cluster: 'sink', schema }

await using reader = createGossip({ ...options, name: 'reader' })
const arrived = reader.updates$
  .pipe(takeWhile(({ value }) => value !== 1, true))
  .forEach(({ value }) => console.log(`reader: load ${value}`))
await reader.start()

await using writer = createGossip({ ...options, name: 'writer', seeds: [`127.0.0.1:${reader.address.port}`] })
writer.diagnostics$
  .pipe(filter(({ kind }) => kind === 'write-dropped'))
  .subscribe(({ message }) => console.log(`writer: rejected: ${message}`))
await writer.start()

// An invalid reading, 20 rising ones, then two back to back. Round them and skip duplicates to avoid needless writes.
const load$ = concat(of(NaN), interval(80).pipe(take(20)), of(22, 24)).pipe(
  map((i) => Math.round((10 * i) / 24) / 10),
  distinctUntilChanged(),
)
load$.subscribe(writer.sink('load'))

await arrived
console.log(`reader: the stream has completed, but its last value remains: ${reader.value('writer', 'load')}`)
