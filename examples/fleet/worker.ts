// A process that runs the jobs which the gateway offers to it. main.ts starts it with its name and the gateway's address.
import { createGossip, ofKey } from 'grapevine-rx'
import { EMPTY, endWith, map, mergeMap, takeUntil, timer } from 'rxjs'
import { schema } from './schema.js'

const [name, ...seeds] = process.argv.slice(2)
const gossip = createGossip({ cluster: 'fleet', name, seeds, schema, roles: ['worker'] })

/** The commands that hold the lease of a job while it runs. A timer stands in for the work. */
const run$ = (job: string) =>
  timer(0, 1000).pipe(
    map(() => ({ key: `lease:${job}`, value: job, ttlMs: 10_000 }) as const),
    takeUntil(timer(4000)),
    endWith({ key: `lease:${job}`, value: undefined } as const),
  )

gossip.updates$
  .pipe(
    ofKey('offer:*'),
    mergeMap(({ value: offer }) => (offer?.worker === gossip.name ? run$(offer.job) : EMPTY)),
  )
  .subscribe(gossip.sink())

process.once('disconnect', () => void gossip.leave())
await gossip.start()
