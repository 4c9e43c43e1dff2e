// A job that is scheduled on every process runs on one of them: on the owner of its name.
//
// Three processes of a service, here as three nodes, schedule the same jobs with node-cron, croner and NestJS. On screen: who ran what,
// and that nothing ran twice, also after one process has left. This is no lock: after a crash a job may be skipped until the failure
// is detected, and while the network is split each side runs it.
import 'reflect-metadata'
import { Injectable, Logger, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { Cron as NestCron, ScheduleModule } from '@nestjs/schedule'
import { Cron } from 'croner'
import { createGossip, type Gossip } from 'grapevine-rx'
import cron from 'node-cron'
import { setTimeout } from 'node:timers/promises'

Logger.overrideLogger(false)
const everySecond = '* * * * * *'

/** Who ran each job, by the second for which it was scheduled. */
const runs = new Map<string, string[]>()
const run = (job: string, name: string): void => {
  const key = `${job} at ${new Date(Math.floor((Date.now() + 50) / 1000) * 1000).toISOString()}`
  runs.set(key, [...(runs.get(key) ?? []), name])
}

/** node-cron asks a coordinator before each run. Its key has the time in it, so the runs are spread over all processes. */
const withNodeCron = (gossip: Gossip) =>
  cron.schedule(everySecond, () => run('node-cron', gossip.name), {
    name: 'report',
    distributed: true,
    runCoordinator: { shouldRun: (key) => gossip.owner(key) === gossip.name },
  })

/** Without such a hook the job itself asks. One process runs it each time, until that process is gone. */
const withCroner = (gossip: Gossip) =>
  new Cron(everySecond, () => {
    if (gossip.owner('cleanup') === gossip.name) run('croner', gossip.name)
  })

/** The same in NestJS. In an application `gossip` is injected. */
const withNest = async (gossip: Gossip) => {
  @Injectable()
  class Jobs {
    @NestCron(everySecond)
    invoices(): void {
      if (gossip.owner('invoices') === gossip.name) run('nest', gossip.name)
    }
  }
  @Module({ imports: [ScheduleModule.forRoot()], providers: [Jobs] })
  class App {}
  return NestFactory.createApplicationContext(App)
}

const startProcess = async (name: string, ...seeds: readonly string[]) => {
  const gossip = createGossip({ cluster: 'jobs', name, seeds })
  await gossip.start()
  await gossip.joined() // before it has joined, a node owns nothing
  const [first, second, nest] = [withNodeCron(gossip), withCroner(gossip), await withNest(gossip)]
  const stop = async (): Promise<void> => {
    await gossip.leave()
    second.stop()
    await Promise.all([Promise.resolve(first.destroy()), nest.close()])
  }
  return { gossip, stop }
}

/** Ends halfway between two runs. A job may run twice if a process joins or leaves in the moment in which it starts. */
const seconds = (count: number) => setTimeout(count * 1000 + 500 - (Date.now() % 1000))

const ada = await startProcess('ada')
const seed = `127.0.0.1:${ada.gossip.address.port}`
const [bob, cem] = [await startProcess('bob', seed), await startProcess('cem', seed)]
do await seconds(1)
while ([ada, bob, cem].some(({ gossip }) => gossip.peers.size < 2))
runs.clear() // while the processes start one after the other, they know different peers
await seconds(2)
await bob.stop()
await seconds(2)
await Promise.all([ada.stop(), cem.stop()])

for (const [job, names] of runs) console.log(`${job}: ${names.join(' and ')}`)
const twice = [...runs.values()].filter((names) => names.length > 1).length
console.log(`${runs.size} runs, ${twice} of them twice`)
