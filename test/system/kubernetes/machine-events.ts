/** Events that affect whole machines, or many pods at the same time. */
import assert from 'node:assert/strict'
import { availableParallelism } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import { progress } from '../../../bench/lib/report.js'
import { until } from '../chaos/deployment.js'
import { apiServerDeployment, grantRole } from './api-server.js'
import { type Course, type KubernetesEvent, overloadWarnings, rateLimitWarning } from './event.js'
import { fromGuide, replace } from './guides.js'
import { apply, deleteWorkload, emptyDatabase, listPods, type Pod, rolledOut } from './kubectl.js'
import { machines, victim } from './machines.js'
import { shell } from './programs.js'
import type { Request } from './users.js'

const survivors = machines.filter((machine) => machine !== victim)

/** The time within which gossip must report a lost machine's pods as failed. */
const detectionMs = 10_000

/** The time from the start of an event until the router drops the machine's packets. */
const cuttingMs = 500

const slowStartMs = 25_000

/**
 * Returns the guide's Deployment. Each call produces a new release, whose pods Kubernetes spreads evenly. The job uses
 * the store, because otherwise both sides of a partition would run it.
 */
const deployment = (replicas: number, startMs = 0): string => {
  const variables = { RELEASE: Date.now(), START_MS: startMs, JOB_STORE: true }
  const entries = Object.entries(variables).map(([name, value]) => `$1  - { name: ${name}, value: '${value}' }\n`)
  const manifest = replace(fromGuide('kind: Deployment'), 'replicas: 3', `replicas: ${replicas}`)
  return replace(manifest, /^( +)env:\n/m, `$&${entries.join('')}`)
}

const deployEvenly = async (replicas: number): Promise<void> => {
  await shell('kubectl delete statefulset/orders deploy/orders-green --ignore-not-found --cascade=foreground')
  // Pods that run the job without a store must not overlap with pods that use one.
  if (!(await shell('kubectl get deployments --output=json')).includes('JOB_STORE')) await deleteWorkload()
  if ((await listPods()).length === 0) await emptyDatabase()
  await apply(deployment(replicas))
  await rolledOut()
  const pods = await listPods()
  const counts = machines.map(({ name }) => pods.filter(({ machine }) => machine === name).length)
  assert.deepEqual(new Set(counts), new Set([replicas / machines.length]), 'the pods are not spread evenly')
}

const deploySixPods = (): Promise<void> => deployEvenly(6)

/**
 * Deploys slow-starting pods, unless they're already running. Any other pods are deleted first, because a rollout would
 * take much longer than a fresh start.
 */
const deploySlowPods = async (): Promise<void> => {
  const variables = await shell('kubectl set env deployments --all --list')
  if (variables.includes(`START_MS=${slowStartMs}`)) return
  await deleteWorkload()
  await apply(deployment(3, slowStartMs))
  await rolledOut()
}

/**
 * Drains each machine in turn. Like a cluster upgrade, it moves on to the next machine without waiting for the new
 * pods.
 */
const drainInTurn = async (): Promise<string> => {
  for (const { name } of machines) {
    progress(`draining ${name}`)
    await shell(`kubectl drain ${name} --timeout=200s && kubectl uncordon ${name}`)
  }
  await rolledOut()
  return 'completes'
}

const drains: KubernetesEvent = {
  name: 'drains',
  title: 'all machines drained in turn, 6 pods',
  expectedWarnings: [rateLimitWarning],
  maxRequestMs: 2000,
  prepare: deploySixPods,
  run: drainInTurn,
}

const drainsWithSlowStart: KubernetesEvent = {
  name: 'slow-drains',
  title: 'all machines drained in turn, 3 pods that start in 25 s',
  // The two remaining pods may be on the same machine.
  expectedWarnings: [/zone/],
  prepare: deploySlowPods,
  run: drainInTurn,
}

/** Returns whether the request was in flight to the machine when it was lost. */
const wasInFlight = ({ status, connectedMs }: Request, { startMs }: Course): boolean =>
  status === undefined && connectedMs < startMs + cuttingMs

/**
 * Returns whether another pod forwarded the request to a lost pod before gossip reported it as failed. The caller can't
 * know whether the handler ran, so it must not retry.
 */
const wasSentBeforeDetection = ({ route, connectedMs, body = '' }: Request, course: Course): boolean => {
  const callee = course.pods.find(({ name, machine }) => machine === victim.name && body.includes(name))
  if (callee === undefined || (route !== 'owner' && route !== 'any')) return false
  const lastReport = course.lines.findLast(({ text }) => text === `${callee.name} failed`)
  return lastReport !== undefined && connectedMs < Math.min(lastReport.atMs, course.startMs + detectionMs)
}

const excusesOfLostMachine = { 'in flight': wasInFlight, 'before detection': wasSentBeforeDetection }

/**
 * Waits until the pods meet a condition. Polls only once a second, because every kubectl call takes CPU away from the
 * pods.
 */
const untilPods = (what: string, hold: (pods: readonly Pod[]) => boolean): Promise<void> =>
  until(what, async () => hold(await delay(1000).then(listPods)))

const untilSixAreReady = (): Promise<void> =>
  untilPods('six pods are ready', (pods) => pods.length === 6 && pods.every(({ isReady }) => isReady))

const switchedOff: KubernetesEvent = {
  name: 'switched-off',
  title: 'machine with 2 of 6 pods switched off',
  isFault: true,
  lostPods: 'some',
  excuses: excusesOfLostMachine,
  maxRequestMs: detectionMs,
  prepare: deploySixPods,
  run: async () => {
    await victim.switchOff()
    await delay(70_000) // long enough for Kubernetes to notice the loss
    await victim.replace()
    await untilSixAreReady()
    return 'keeps serving'
  },
}

const cutOff: KubernetesEvent = {
  name: 'cut-off',
  title: 'machine cut off for 2 minutes',
  isFault: true,
  lostPods: 'some',
  excuses: excusesOfLostMachine,
  prepare: deploySixPods,
  run: async (logs) => {
    await victim.cutOff()
    await delay(120_000)
    const healedMs = Date.now()
    await victim.reconnect()
    await untilPods('each pod has seen the other side recover', (pods) => {
      const recoveries = logs().filter(({ atMs, text }) => atMs > healedMs && text.endsWith(' recovered'))
      return pods.every(({ name }) => recoveries.some(({ pod }) => pod === name))
    })
    await untilSixAreReady()
    // The returning pods take their keys back under load. Prometheus needs up to 30 s to scrape their errors and fire its alert,
    // which would otherwise count against the next event.
    await delay(35_000)
    return 'keeps serving'
  },
}

const earlySigterm: KubernetesEvent = {
  name: 'early-sigterm',
  title: 'SIGTERM while a pod starts',
  prepare: deploySlowPods,
  run: async () => {
    await shell('kubectl scale deploy/orders --replicas=4')
    await untilPods('the new pod runs', (pods) => pods.filter(({ ip }) => ip !== '').length === 4)
    await shell('kubectl scale deploy/orders --replicas=3')
    const startMs = Date.now()
    await untilPods('the new pod has ended', ({ length }) => length === 3)
    assert.ok(Date.now() - startMs < 15_000, 'the pod has missed its SIGTERM')
    return 'exits promptly'
  },
}

/**
 * Returns whether this computer has enough CPU for that many pods, leaving half a core for Kubernetes, the database and
 * the users. Every kubelet advertises all of the cores, so Kubernetes itself would admit more pods than can run.
 */
const hasCpuFor = (pods: number): boolean => {
  const requestMillicores = Number(/requests: \{ cpu: (\d+)m/.exec(fromGuide('kind: Deployment'))![1])
  return pods * requestMillicores <= 1000 * (availableParallelism() - 0.5)
}

const podsPerColour = hasCpuFor(12) ? 6 : 3

const blueGreen: KubernetesEvent = {
  name: 'blue-green',
  title: `blue/green with ${podsPerColour} + ${podsPerColour} pods, sized for ${availableParallelism()} cores`,
  expectedWarnings: overloadWarnings,
  maxRequestMs: 3000,
  prepare: () => {
    assert.ok(hasCpuFor(2 * podsPerColour), 'this computer has too few cores for the CPU requests of the pods')
    return deployEvenly(podsPerColour)
  },
  run: async () => {
    await apply(replace(deployment(podsPerColour), /^ {2}name: orders$/m, '  name: orders-green'))
    await rolledOut('deploy/orders-green')
    progress('removing the blue pods')
    await shell('kubectl delete deploy/orders --cascade=foreground')
    return 'completes'
  },
}

/** Shortens the five minutes that Kubernetes normally waits before replacing the pods on an unreachable machine. */
const toleration = '{ key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 1 }'

const lastMachineLost: KubernetesEvent = {
  name: 'last-machine',
  title: 'machine with all pods switched off',
  project: 'api-server',
  isFault: true,
  lostPods: 'all',
  prepare: async () => {
    const others = survivors.map(({ name }) => name).join(' ')
    await deleteWorkload()
    const manifest = await apiServerDeployment()
    await grantRole()
    await shell(`kubectl cordon ${others}`)
    await apply(replace(manifest, /^( +)containers:/m, `$1tolerations: [${toleration}]\n$&`))
    await rolledOut()
    await shell(`kubectl uncordon ${others}`)
  },
  run: async () => {
    const isNew = ({ machine }: Pod): boolean => machine !== victim.name
    await victim.switchOff()
    await untilPods('Kubernetes replaces the pods', (pods) => pods.some(isNew))
    const startMs = Date.now()
    await untilPods('the new pods are ready', (pods) => pods.filter((pod) => isNew(pod) && pod.isReady).length === 3)
    const readyAfterMs = Date.now() - startMs
    assert.equal((await listPods()).length, 6, 'the old pods are gone, so the new ones had no reason to wait')
    return `new pods serve after ${Math.round(readyAfterMs / 1000)} s`
  },
}

/** The machine events. Each starts by replacing the pods, and the last one leaves a machine switched off. */
export const machineEvents: readonly KubernetesEvent[] = [
  switchedOff,
  drains,
  cutOff,
  blueGreen,
  drainsWithSlowStart,
  earlySigterm,
  lastMachineLost,
]
