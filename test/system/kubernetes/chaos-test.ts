// The part of the chaos test that runs inside the sandbox. main.ts passes the sandbox folder, followed by its own
// arguments.
import assert from 'node:assert/strict'
import { lookup } from 'node:dns/promises'
import { writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { markdown, paragraphs, progress } from '../../../bench/lib/report.js'
import { currentOrigin, writeMeasurement } from '../../../bench/measurements/page.js'
import { root } from '../../docs/support.js'
import { PostgresServer } from '../../support/postgres-server.js'
import { dnsCacheSeconds, startCluster } from './cluster.js'
import type { KubernetesEvent } from './event.js'
import { events, groups } from './events.js'
import { parseFlags } from './flags.js'
import { allManifests, fromGuide } from './guides.js'
import { buildBaseImages, buildImage } from './images.js'
import { apply, rolledOut } from './kubectl.js'
import { followLogs, type Logs } from './logs.js'
import { controlIp } from './machines.js'
import { header, observe, type Outcome, rowWithoutFigures, warningsSince } from './observe.js'
import { shell } from './programs.js'
import { startPrometheus } from './prometheus.js'

const [folder = '', ...args] = process.argv.slice(2)
const { names, write, log, cpuShares } = parseFlags(args)
const origin = currentOrigin()
process.chdir(folder)
if (cpuShares !== undefined) writeFileSync('/sys/fs/cgroup/cpu/cpu.shares', cpuShares)

const announce = (step: string): void => console.error(`${new Date().toTimeString().slice(0, 8)} ${step}`)
const secondsSince = (startMs: number): number => Math.round((Date.now() - startMs) / 1000)

const problems: string[] = []
/** The chaos test's own lines for the `--log` file. */
const details: string[] = []
const report = (name: string, found: readonly string[]): void => {
  for (const problem of found.slice(0, 10)) progress(`FAILED: ${problem}`)
  details.push(...found.map((problem) => `${name} FAILED: ${problem}\n`))
  if (found.length > 0) problems.push(`${name} (${found.length})`)
}

/** Deploys as the Kubernetes guide describes. Resolves to the number of seconds until the pods were ready. */
const firstStart = async (logs: Logs): Promise<number> => {
  await shell('kubectl apply --dry-run=server --validate=strict --warnings-as-errors --filename=-', allManifests())
  await shell(`cd dns\n${fromGuide('kubectl create secret')}`)
  // Set up the slowest case, in which an early lookup finds no address and the DNS cache keeps that answer.
  await assert.rejects(lookup('orders-gossip.default.svc.cluster.local'), { code: 'ENOTFOUND' })
  const startMs = Date.now()
  await apply(
    `${fromGuide('kind: Service')}---\n${fromGuide('kind: Deployment')}---\n${fromGuide('kind: PodDisruptionBudget')}`,
  )
  await rolledOut()
  const readySeconds = secondsSince(startMs)
  progress(`ready after ${readySeconds} s`)
  const members = await shell(/^kubectl exec .*/m.exec(fromGuide('kubectl exec'))![0])
  assert.equal(members.match(/^orders-/gm)?.length, 3, `the pods are not one cluster:\n${members}`)
  report('first start', warningsSince(logs(), startMs))
  return readySeconds
}

announce('starting Kubernetes')
await startCluster()
const postgres = new PostgresServer({ host: controlIp, port: 5432 })
await postgres.start()
announce('building the image')
await buildBaseImages()
await buildImage('dns', /image: (.*)/.exec(fromGuide('kind: Deployment'))![1]!)

const logs = followLogs()
const writeLog = (): void => {
  if (log === undefined) return
  const lines = logs().map(({ atMs, pod, text }) => `${new Date(atMs).toISOString()} ${pod} ${text}\n`)
  writeFileSync(resolve(root, log), [...lines, ...details].join(''))
}
process.on('exit', writeLog)

announce('first start')
const firstStartSeconds = await firstStart(logs)
await startPrometheus()

/** Runs an event. If it can't be set up or evaluated, it counts as failed and the remaining events still run. */
const prepareAndObserve = async (event: KubernetesEvent): Promise<Outcome> => {
  try {
    await event.prepare?.(logs)
    return await observe(event, logs)
  } catch (error) {
    return { row: rowWithoutFigures(event, 'FAILED'), problems: [String(error)] }
  }
}

const rows = new Map<KubernetesEvent, readonly string[]>()
const chosen = events.filter(({ name }) => names.includes(name))
for (const [index, event] of chosen.entries()) {
  announce(`${index + 1} of ${chosen.length}: ${event.title}`)
  const outcome = await prepareAndObserve(event)
  progress(
    outcome.row
      .map((cell, column) => `${header[column]}: ${cell}`)
      .slice(1)
      .join(', '),
  )
  report(event.name, outcome.problems)
  details.push(...(outcome.excused ?? []).map((failure) => `${event.name} excused: ${failure}\n`))
  rows.set(event, outcome.row)
  writeLog()
}

const version = /v(\d+\.\d+)/.exec(await shell('kubelet --version'))![1]!
const footnote = `On Kubernetes ${version}, the first start took ${firstStartSeconds} s, with DNS results cached for ${dnsCacheSeconds} s.`
for (const [group, members] of Object.entries(groups)) {
  const table = members.filter((event) => rows.has(event)).map((event) => rows.get(event)!)
  if (table.length === 0) continue
  const report = paragraphs(markdown(header, table), footnote)
  console.log(`\n${report}\n`)
  if (write && problems.length === 0)
    writeMeasurement({ name: group, report, command: `npm run test:kubernetes -- ${group}`, origin })
}
console.log(problems.length === 0 ? 'The chaos test has passed.' : `The chaos test has failed: ${problems.join(', ')}.`)
await postgres.remove()
process.exit(problems.length === 0 ? 0 : 1)
