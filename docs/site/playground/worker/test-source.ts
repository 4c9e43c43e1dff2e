import type { Marble } from '../run/frame.js'
import { type Action, firstLatencyMs, namesOf, type Run, warmUpMs } from '../run/run.js'
import { report } from './report-job.js'
import type { Simulation } from './simulation.js'

/**
 * Generates a Jest test that replays a run. The test asserts the updates and failures that the watched node emitted,
 * with their times, plus the job's events if the run has a job.
 */
export const testSource = (run: Run, simulation: Simulation): string => {
  const { job } = simulation
  const seen = simulation.recordingOf(run.watched).flatMap(({ atMs, stream, value }) => {
    const at = `${Math.round(atMs)} ms`
    if (stream === 'updates$') return `'${at}: ${value.peer} has ${value.value ?? 'no value'}',`
    return stream === 'failures$' ? `'${at}: ${value.peer} has failed',` : []
  })
  return `// playground.test.cjs
// Install grapevine-rx as docs/guides/getting-started.md says. Then run:
// npm install --save-dev jest && npx jest --testMatch '**/playground.test.cjs'
const { SimulatedCluster } = require('grapevine-rx/testing')${run.hasJob ? jobImports : ''}

test('${run.watched} sees the same events as in the playground', async () => {
  const names = ${listOf(namesOf(run))}
  const cluster = new SimulatedCluster({ seed: ${run.seed}, link: { latencyMs: ${firstLatencyMs} } })
  for (const name of names) cluster.start(name, { seeds: names, options: { name } })${run.hasJob ? jobSource : ''}
  ${advanceStatement(run, warmUpMs)}
  // The playground samples phi on each node. A sample wakes the node, which can shift later events.
  for (const name of names) cluster.gossip(name).phi$.subscribe()

  const seen = []
  const note = (text) => seen.push(\`\${Math.round(cluster.scheduler.now() - ${warmUpMs})} ms: \${text}\`)
  const watch = ({ updates$, failures$ }) => {
    updates$.subscribe(({ peer, value }) => note(\`\${peer} has \${value ?? 'no value'}\`))
    failures$.subscribe(({ peer }) => note(\`\${peer} has failed\`))
  }
  watch(cluster.gossip('${run.watched}'))
${indented(stepsOf(run), '  ')}

  expect(seen).toEqual([${indented(seen, '    ')}
  ])${job === undefined ? '' : jobExpectation(job.events)}
}, 60_000)
`
}

const jobImports = `
const { createJobs } = require('grapevine-rx/jobs')
const { timer } = require('rxjs')`

const jobSource = `

  const jobEvents = []
  const startJob = (name) => {
    const jobs = createJobs(cluster.gossip(name))
    jobs.schedule('${report.name}', '${report.schedule}', () => timer(${report.durationMs}, cluster.time(name)))
    jobs.runs$.subscribe(({ kind, attempt }) => jobEvents.push(\`attempt \${attempt} \${kind} on \${name}\`))
  }
  for (const name of names) startJob(name)
`

const jobExpectation = (marbles: readonly Marble[]): string => {
  const texts = marbles.map(({ text }) => `'${text}',`)
  return `\n  expect(jobEvents).toEqual([${indented(texts, '    ')}\n  ])`
}

const stepsOf = (run: Run): string[] => {
  const steps: string[] = []
  let nowMs = 0
  let writeCount = 0
  for (const action of run.actions) {
    steps.push(advanceStatement(run, action.atMs - nowMs))
    nowMs = action.atMs
    if (action.kind === 'write') writeCount += 1
    steps.push(statementOf(action, run, writeCount))
    if (action.kind === 'restart' && action.node === run.watched) steps.push(`watch(cluster.gossip('${action.node}'))`)
    if (action.kind === 'restart' && run.hasJob) steps.push(`startJob('${action.node}')`)
  }
  steps.push(advanceStatement(run, run.endMs - nowMs))
  return steps
}

const advanceStatement = ({ hasJob }: Run, ms: number): string =>
  hasJob ? `await cluster.advanceByAsync(${ms})` : `cluster.advanceBy(${ms})`

const statementOf = (action: Action, run: Run, writeCount: number): string => {
  switch (action.kind) {
    case 'write':
      return `cluster.gossip('${action.node}').set('counter', ${writeCount})`
    case 'drain':
      return `cluster.gossip('${action.node}').drain()`
    case 'restart':
      return `cluster.restart('${action.node}').phi$.subscribe()`
    case 'cut':
      return `cluster.network.cut('${action.node}', '${action.other}')`
    case 'split':
      return `cluster.network.partition(${listOf(namesOf(run).slice(0, action.size))})`
    case 'heal':
      return 'cluster.network.heal()'
    case 'loss':
      return `cluster.network.setLinks({ loss: ${action.percent / 100} })`
    case 'latency':
      return `cluster.network.setLinks({ latencyMs: ${action.ms} })`
    default:
      return `cluster.${action.kind}('${action.node}')`
  }
}

const listOf = (names: readonly string[]): string => `[${names.map((name) => `'${name}'`).join(', ')}]`

const indented = (lines: readonly string[], indent: string): string =>
  lines.map((line) => `\n${indent}${line}`).join('')
