import type { Workload } from '../workload.js'
import { values } from './values.js'

export const workloads: readonly Workload[] = [values]
