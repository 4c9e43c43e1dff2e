import type { Marble } from '../run/frame.js'
import { type Action, firstLatencyMs, namesOf, type Run, warmUpMs } from '../run/run.js'
import { report, showId } from './shop.js'
import type { Simulation } from './simulation.js'

/**
 * Writes a run as a test for jest. It expects the updates and the failures that the watched node has emitted, and their times. With a
 * shop, it also expects the events of the job and the replies of the entity.
 */
export const testSource = (run: Run, simulation: Simulation): string => {
  const { shop } = simulation
  const seen = simulation.recordingOf(run.watched).flatMap(({ atMs, stream, value }) => {
    const at = `${Math.round(atMs)} ms`
    if (stream === 'updates$') return `'${at}: ${value.peer} has ${value.value ?? 'no value'}',`
    return stream === 'failures$' ? `'${at}: ${value.peer} has failed',` : []
  })
  return `// playground.test.cjs
// Install grapevine-rx as docs/guides/install.md says. Then run:
// npm install --save-dev jest && npx jest --testMatch '**/playground.test.cjs'
const { ${run.hasShop ? 'memoryStore, ' : ''}SimulatedCluster } = require('grapevine-rx/testing')${run.hasShop ? shopImports : ''}

test('${run.watched} sees what it saw in the playground', async () => {
  const names = ${listOf(namesOf(run))}
  const cluster = new SimulatedCluster({ seed: ${run.seed}, link: { latencyMs: ${firstLatencyMs} } })
  for (const name of names) cluster.start(name, { seeds: names, options: { name } })${run.hasShop ? shopSource : ''}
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
  ])${shop === undefined ? '' : expectation('jobEvents', shop.jobEvents) + expectation('replies', shop.replies)}
}, 60_000)
`
}

const shopImports = `
const { createEntities } = require('grapevine-rx/entities')
const { createJobs } = require('grapevine-rx/jobs')
const { timer } = require('rxjs')`

const shopSource = `

  const store = memoryStore()
  const shows = {}
  const jobEvents = []
  const replies = []
  const startShop = (name) => {
    shows[name] = createEntities(cluster.gossip(name), 'show', {
      store,
      initial: 0,
      commands: { buy: (sold) => ({ state: sold + 1, reply: sold + 1 }) },
    })
    const jobs = createJobs(cluster.gossip(name))
    jobs.schedule('${report.name}', '${report.schedule}', () => timer(${report.durationMs}, cluster.time(name)))
    jobs.runs$.subscribe(({ kind, attempt }) => jobEvents.push(\`attempt \${attempt} \${kind} on \${name}\`))
  }
  const buy = (name) =>
    shows[name].dispatch('${showId}', 'buy').then(
      (seat) => replies.push(\`\${name} got seat \${seat}\`),
      (error) => replies.push(\`\${name} got \${error.code}\`),
    )
  for (const name of names) startShop(name)
`

const expectation = (variable: string, marbles: readonly Marble[]): string => {
  const texts = marbles.map(({ text }) => `'${text}',`)
  return `\n  expect(${variable}).toEqual([${indented(texts, '    ')}\n  ])`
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
    if (action.kind === 'restart' && run.hasShop) steps.push(`startShop('${action.node}')`)
  }
  steps.push(advanceStatement(run, run.endMs - nowMs))
  return steps
}

const advanceStatement = ({ hasShop }: Run, ms: number): string =>
  hasShop ? `await cluster.advanceByAsync(${ms})` : `cluster.advanceBy(${ms})`

const statementOf = (action: Action, run: Run, writeCount: number): string => {
  switch (action.kind) {
    case 'write':
      return `cluster.gossip('${action.node}').set('counter', ${writeCount})`
    case 'buy':
      return `buy('${action.node}')`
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
