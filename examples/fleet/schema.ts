import type { Gossip, ValuesOf } from 'grapevine-rx'
import * as t from 'io-ts'

export const schema = {
  /** The gateway asks a worker to run a job. */
  'offer:*': t.type({ job: t.string, worker: t.string }),
  /** A worker runs the job that the value names. It renews the lease meanwhile, and deletes it when the job is done. */
  'lease:*': t.string,
}

export type FleetValues = ValuesOf<typeof schema>
export type Fleet = Gossip<FleetValues>
