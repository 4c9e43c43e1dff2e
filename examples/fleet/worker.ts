// A process that runs the jobs which a gateway offers to it. main.ts starts it with its name and the gateway's address.
import { setTimeout as delay } from 'node:timers/promises'
import { createGossip, ofKey } from 'grapevine-rx'
import { EMPTY, endWith, filter, finalize, interval, map, mergeMap, NEVER, startWith, takeUntil } from 'rxjs'
import { schema } from './schema.js'

const [name, ...seeds] = process.argv.slice(2)
const { GOSSIP_KEY, LEASE_MS = 10_000, WORK_MS = 4000 } = process.env
const encryptionKeys = GOSSIP_KEY?.split(' ')
const gossip = createGossip({ cluster: 'fleet', name, seeds, schema, encryptionKeys, roles: ['worker'] })
const running = new Set<string>()

/** A timer stands in for the work. */
const work = async (job: string): Promise<void> => {
  running.add(job)
  console.log(`${gossip.name} begins ${job}`)
  await delay(Number(WORK_MS))
  console.log(`${gossip.name} ends ${job}`)
  running.delete(job)
}

/** Begins a job, and returns the commands that hold its lease. Gateways may repeat an offer until they see that lease. */
const run$ = (job: string) => {
  if (running.has(job)) return EMPTY
  // A leave must also wait for the deletion of the lease. Otherwise the finished job would count as lost.
  const leaveDelay = gossip.delayLeave(job, NEVER)
  return interval(1000).pipe(
    startWith(0),
    map(() => ({ key: `lease:${job}`, value: job, ttlMs: Number(LEASE_MS) }) as const),
    takeUntil(work(job)),
    endWith({ key: `lease:${job}`, value: undefined } as const),
    finalize(() => leaveDelay.unsubscribe()),
  )
}

gossip.updates$
  .pipe(
    ofKey('offer:*'),
    filter(() => gossip.status !== 'draining'),
    mergeMap(({ value: offer }) => (offer?.worker === gossip.name ? run$(offer.job) : EMPTY)),
  )
  .subscribe(gossip.sink())

process.once('disconnect', () => void gossip.leave())
await gossip.start()
