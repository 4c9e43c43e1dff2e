// Runs a minimal gateway and two workers, then kills and restarts one worker. Pass a filename to record the incident.
import { fork } from 'node:child_process'
import { createWriteStream } from 'node:fs'
import { createGossip, ofFamily, record } from 'grapevine-rx'
import { distinct, filter, merge, type Observable, take } from 'rxjs'
import { lostJobs$ } from './server/src/leases.js'
import { offers$ } from './server/src/offers.js'
import { jobOf, schema } from './server/src/schema.js'
import { jobsWithoutLease$ } from './server/src/startup.js'

/** The unfinished jobs. A real gateway would read these from its database. */
const jobs = ['invoice', 'report', 'backup', 'video']
const [recordingPath] = process.argv.slice(2)
const encryptionKeys = process.env.GOSSIP_KEY?.split(' ')

await using gateway = createGossip({ cluster: 'fleet', name: 'gateway', schema, encryptionKeys })
gateway.membership$.subscribe(({ peer, kind }) => console.log(`${peer} ${kind}`))
lostJobs$(gateway).subscribe((job) => console.log(`the gateway requeues ${job}`))
await gateway.start()

const env = {
  ...process.env,
  HOST: '127.0.0.1',
  GOSSIP_PORT: '0',
  GOSSIP_SEEDS: `127.0.0.1:${gateway.address.port}`,
  WORK_MS: '4000',
}
const startWorker = (name: string) => fork(new URL('server/src/worker.ts', import.meta.url), [name], { env })

const first = (events$: Observable<unknown>) => events$.pipe(take(1)).forEach(() => {})

/** Logs the first `wanted` update for each job's lease, and resolves once every job has had one. */
const allLeases = (wanted: 'set' | 'deleted', verb: string) =>
  gateway.updates$
    .pipe(
      ofFamily('lease:*'),
      filter(({ kind }) => kind === wanted),
      distinct(({ key }) => key),
      take(jobs.length),
    )
    .forEach(({ peer, key }) => console.log(`${peer} ${verb} ${jobOf(key)}`))

const workers = { ada: startWorker('ada'), bob: startWorker('bob') }
await first(gateway.peers$.pipe(filter(() => gateway.owners('any job', { role: 'worker' }).length === 2)))

if (recordingPath !== undefined) {
  const file = createWriteStream(recordingPath)
  record(gateway, { families: ['lease:*'] }).subscribe({ next: (line) => file.write(line), complete: () => file.end() })
}

offers$(gateway, merge(jobsWithoutLease$(gateway, jobs), lostJobs$(gateway))).subscribe(gateway.sink())
const finished = allLeases('deleted', 'has finished')
await allLeases('set', 'runs')

workers.ada.kill('SIGKILL')
await first(gateway.failures$)
workers.ada = startWorker('ada')

await Promise.all([finished, first(gateway.membership$.pipe(filter(({ kind }) => kind === 'restarted')))])
for (const worker of Object.values(workers)) worker.kill()
