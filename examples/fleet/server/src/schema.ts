import type { ValuesOf } from 'grapevine-rx/operators'
import * as t from 'io-ts'

export const schema = {
  /** The gateway asks a worker to run a job. */
  'offer:*': t.type({ worker: t.string }),
  /** A worker is running a job. */
  'lease:*': t.type({ percent: t.number }),
}

export type Values = ValuesOf<typeof schema>

export const jobOf = (key: string) => key.slice(key.indexOf(':') + 1)
