import { Injectable } from '@nestjs/common'
import type { JobRun } from 'grapevine-rx/jobs'
import { InjectSharedMap, PresenceService, ScheduledJob } from 'grapevine-rx/nestjs'
import type { SharedMap } from 'grapevine-rx/shared-map'
import { setTimeout } from 'node:timers/promises'
import { rooms, type Statistics } from '../contract.js'

@Injectable()
export class Census {
  constructor(
    private readonly presence: PresenceService,
    @InjectSharedMap('statistics') private readonly statistics: SharedMap<Statistics>,
  ) {}

  /** Counts the online users. Each scheduled run is assigned to one worker. */
  @ScheduledJob('census', process.env.CENSUS_CRON ?? '*/10 * * * * *', { role: 'worker' })
  async count({ scheduledAt, attempt }: JobRun) {
    const at = scheduledAt.toISOString()
    console.log(`census ${at} begins attempt ${attempt}`)
    await setTimeout(300) // simulates slow work, such as sending a report
    const online = new Set(rooms.flatMap((room) => this.presence.list(room).items.map(({ id }) => id))).size
    this.statistics.set('census', { at, online })
    console.log(`census ${at} ends: ${online} online`)
  }
}
