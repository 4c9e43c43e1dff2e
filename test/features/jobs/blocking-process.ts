// A process whose job blocks the event loop forever. It prints a line when the job starts.
import { writeSync } from 'node:fs'
import { createGossip } from '../../../src/gossip/index.js'
import { createJobs } from '../../../src/features/jobs/index.js'

const gossip = createGossip({ cluster: 'jobs', name: 'blocked', seeds: process.argv.slice(2) })
void createJobs(gossip).once('export', () => {
  writeSync(1, 'started\n')
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)
})
void gossip.start()
