// A job that every process schedules runs on one of them, also while a deploy replaces all processes.
//
// Each process of the service is a node here. On screen: one import for the whole cluster, and one report for each second.
import { createGossip } from 'grapevine-rx'
import { createJobs } from 'grapevine-rx/jobs'
import { firstValueFrom, Subject } from 'rxjs'

const reports = new Subject<number>()
const reportedMs: number[] = []
reports.subscribe((scheduledMs) => reportedMs.push(scheduledMs))
const nextReport = () => firstValueFrom(reports, { defaultValue: undefined })

/** What each process does at its start. */
const startProcess = async (name: string, seed?: { readonly address: { readonly port: number } }) => {
  const gossip = createGossip({
    cluster: 'jobs',
    name,
    seeds: seed === undefined ? [] : [`127.0.0.1:${seed.address.port}`],
  })
  const jobs = createJobs(gossip)
  jobs.schedule('report', '* * * * * *', ({ scheduledAt }) => {
    console.log(`${name}: report for ${scheduledAt.toISOString()}`)
    reports.next(scheduledAt.getTime())
  })
  await gossip.start()
  await jobs.once('import', () => console.log(`${name}: import`))
  return gossip
}

const ada = await startProcess('ada')
const processes = [ada, await startProcess('bob', ada)]
for (const name of ['cem', 'dan']) {
  await nextReport()
  processes.push(await startProcess(name, processes.at(-1)))
  const old = processes.shift()
  await old?.leave() // waits for a running job, and hands over the records
  console.log(`${name} has replaced ${old?.name}`)
}
await nextReport()
await Promise.all(processes.map((gossip) => gossip.leave()))

const seconds = (Math.max(...reportedMs) - Math.min(...reportedMs)) / 1000 + 1
const distinct = new Set(reportedMs).size
console.log(`${distinct} reports, ${seconds - distinct} skipped, ${reportedMs.length - distinct} doubled`)
