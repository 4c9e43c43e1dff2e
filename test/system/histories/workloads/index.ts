import type { Workload } from '../workload.js'
import { broadcasts } from './broadcasts.js'
import { calls } from './calls.js'
import { emissions } from './emissions/index.js'
import { jobs } from './jobs.js'
import { map } from './map.js'
import { presence } from './presence.js'
import { rateLimits } from './rate-limits.js'
import { socketIo } from './socket-io.js'
import { storedJobs } from './stored-jobs.js'
import { storedMap } from './stored-map.js'
import { storedSeeds } from './stored-seeds.js'
import { streams } from './streams/index.js'
import { values } from './values.js'

export const workloads: readonly Workload[] = [
  values,
  broadcasts,
  calls,
  map,
  storedMap,
  jobs,
  presence,
  socketIo,
  rateLimits,
  storedJobs,
  storedSeeds,
  streams,
  emissions,
]

/**
 * The workloads that can run `together`. The rest add their own faults or options, which other workloads' checks don't
 * expect.
 */
export const combinable: readonly Workload[] = [values, broadcasts, calls, map, jobs, presence, socketIo]
