import { Injectable, type OnModuleDestroy } from '@nestjs/common'
import type { Update } from 'grapevine-rx'
import { GossipService, OnUpdate } from 'grapevine-rx/nestjs'
import { delay, filter, merge, Subject, type Subscription, tap } from 'rxjs'
import { lostJobs$ } from './leases.js'
import { offers$ } from './offers.js'
import { jobOf, type Values } from './schema.js'
import { jobsWithoutLease$ } from './startup.js'

@Injectable()
export class QueueService implements OnModuleDestroy {
  /** The unfinished jobs. In production, keep them in a database. */
  readonly open = new Set(['invoice', 'report', 'backup', 'video'])
  private readonly added = new Subject<string>()
  private readonly offering: Subscription

  constructor(gossip: GossipService<Values>) {
    const requeued$ = lostJobs$(gossip).pipe(
      delay(1000), // the feed batches updates, so an instant takeover would hide the loss from the page
      filter((job) => this.open.has(job)),
      tap((job) => console.log(`requeued ${job}`)),
    )
    const jobs$ = merge(jobsWithoutLease$(gossip, [...this.open]), this.added, requeued$)
    this.offering = offers$(gossip, jobs$).subscribe(gossip.sink())
  }

  add(job: string) {
    this.open.add(job)
    this.added.next(job)
  }

  @OnUpdate('lease:*')
  onLease({ kind, key, reason }: Update<Values>) {
    // If there's a reason, the worker didn't delete the lease itself.
    if (kind === 'deleted' && !reason) this.open.delete(jobOf(key))
  }

  onModuleDestroy() {
    this.offering.unsubscribe()
  }
}
