// Runs the gateway, starts two workers, and kills and restarts one of them. With a file name, it records the run there.
import { fork } from 'node:child_process'
import { createWriteStream } from 'node:fs'
import { createGossip, ofKey, record } from 'grapevine-rx'
import { distinct, filter, type Observable, take } from 'rxjs'
import { jobsWithoutLease$, lostJobs$, offers$ } from './gateway.js'
import { schema } from './schema.js'

/** The open jobs, which a real gateway reads from its database. */
const jobs = ['invoice', 'report', 'backup', 'video']
const [recordingPath] = process.argv.slice(2)
const encryptionKeys = process.env.GOSSIP_KEY?.split(' ')

await using gateway = createGossip({ cluster: 'fleet', name: 'gateway', schema, encryptionKeys })
gateway.membership$.subscribe(({ peer, kind }) => console.log(`${peer} ${kind}`))
lostJobs$(gateway).subscribe((job) => console.log(`the gateway requeues ${job}`))
await gateway.start()

const startWorker = (name: string) =>
  fork(new URL('worker.ts', import.meta.url), [name, `127.0.0.1:${gateway.address.port}`])

const first = (events$: Observable<unknown>) => events$.pipe(take(1)).forEach(() => {})

/** Prints one update of this kind for the lease of each job, and then resolves. */
const allLeases = (wanted: 'set' | 'deleted', verb: string) =>
  gateway.updates$
    .pipe(
      ofKey('lease:*'),
      filter(({ kind }) => kind === wanted),
      distinct(({ key }) => key),
      take(jobs.length),
    )
    .forEach(({ peer, value, previous }) => console.log(`${peer} ${verb} ${value ?? previous}`))

const workers = { ada: startWorker('ada'), bob: startWorker('bob') }
await first(gateway.peers$.pipe(filter(() => gateway.owners('any job', { role: 'worker' }).length === 2)))

if (recordingPath !== undefined) {
  const file = createWriteStream(recordingPath)
  record(gateway, { keys: ['lease:*'] }).subscribe({ next: (line) => file.write(line), complete: () => file.end() })
}

offers$(gateway, jobsWithoutLease$(gateway, jobs)).subscribe(gateway.sink())
const finished = allLeases('deleted', 'has finished')
await allLeases('set', 'runs')

workers.ada.kill('SIGKILL')
await first(gateway.failures$)
workers.ada = startWorker('ada')

await Promise.all([finished, first(gateway.membership$.pipe(filter(({ kind }) => kind === 'restarted')))])
for (const worker of Object.values(workers)) worker.disconnect()
