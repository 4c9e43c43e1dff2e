import { type Action, firstLatencyMs, namesOf, type Run, warmUpMs } from '../run/run.js'
import type { Recording } from './recording.js'

/** Writes a run as a test for jest. It expects the updates and the failures that the watched node has emitted, and their times. */
export const testSource = (run: Run, recording: Recording): string => {
  const seen = recording.flatMap(({ atMs, stream, value }) => {
    const at = `${Math.round(atMs)} ms`
    if (stream === 'updates$') return `'${at}: ${value.peer} has ${value.value ?? 'no value'}',`
    return stream === 'failures$' ? `'${at}: ${value.peer} has failed',` : []
  })
  return `// playground.test.cjs
// npm install --save-dev grapevine-rx rxjs jest && npx jest --testMatch '**/playground.test.cjs'
const { SimulatedCluster } = require('grapevine-rx/testing')

test('${run.watched} sees what it saw in the playground', () => {
  const names = ${listOf(namesOf(run))}
  const cluster = new SimulatedCluster({ seed: ${run.seed}, link: { latencyMs: ${firstLatencyMs} } })
  for (const name of names) cluster.start(name, { seeds: names, options: { name } })
  cluster.advanceBy(${warmUpMs})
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
  ])
})
`
}

const stepsOf = (run: Run): string[] => {
  const steps: string[] = []
  let nowMs = 0
  let writeCount = 0
  for (const action of run.actions) {
    if (action.atMs > nowMs) steps.push(`cluster.advanceBy(${action.atMs - nowMs})`)
    nowMs = action.atMs
    if (action.kind === 'write') writeCount += 1
    steps.push(statementOf(action, run, writeCount))
    if (action.kind === 'restart' && action.node === run.watched) steps.push(`watch(cluster.gossip('${action.node}'))`)
  }
  if (run.endMs > nowMs) steps.push(`cluster.advanceBy(${run.endMs - nowMs})`)
  return steps
}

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
