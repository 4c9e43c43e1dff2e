import assert from 'node:assert/strict'
import { setTimeout as delay } from 'node:timers/promises'
import { within } from '../../support/polling.js'
import { progress } from '../../../bench/lib/report.js'
import { until } from '../chaos/deployment.js'
import { apiAndWorker } from './api-and-worker.js'
import { apiServerDeployment, grantRole } from './api-server.js'
import { type KubernetesEvent, overloadWarnings } from './event.js'
import { fromGuide, replace } from './guides.js'
import { apply, deleteWorkload, listPods, type Pod, restart, rolledOut, whileDropping } from './kubectl.js'
import type { Logs } from './logs.js'
import { machineEvents } from './machine-events.js'
import { shell } from './programs.js'
import { alertsSince } from './prometheus.js'

const rollout: KubernetesEvent = {
  name: 'rollout',
  title: 'rollout',
  run: async () => {
    await restart()
    return 'completes'
  },
}

const scaling: KubernetesEvent = {
  name: 'scaling',
  title: 'scaling to 8, 1 and 3 pods',
  expectedWarnings: overloadWarnings,
  run: async () => {
    for (const replicas of [8, 1, 3]) {
      progress(`${replicas} replicas`)
      await shell(`kubectl scale deploy/orders --replicas=${replicas}`)
      await rolledOut()
      assert.equal((await listPods()).length, replicas)
    }
    return 'completes'
  },
}

const keyRotation: KubernetesEvent = {
  name: 'key',
  title: 'key rotation',
  run: async () => {
    const readKey = (): Promise<string> => shell('kubectl exec deploy/orders -- node -p process.env.GOSSIP_KEY')
    const oldKey = await readKey()
    await shell(`cd dns\n${fromGuide('kubectl patch secret')}`)
    const newKey = await readKey()
    assert.ok(newKey !== oldKey && newKey.length === oldKey.length, 'the pods do not have exactly one new key')
    return 'completes'
  },
}

const brokenRelease = (name: string, title: string, database: string, explanation: RegExp): KubernetesEvent => ({
  name,
  title,
  isFault: true,
  run: async (logs) => {
    const pod = await expectHalt(logs, `kubectl set env deploy/orders DATABASE=${database}`, explanation)
    assert.ok(
      logs().some(({ text }) => text === `${pod.name} joined`),
      'the broken release has not joined',
    )
    await rollBack()
    return 'halts'
  },
})

const newPodsBlocked: KubernetesEvent = {
  name: 'new-pods-blocked',
  title: 'new pods cannot reach port 7820',
  isFault: true,
  run: async (logs) => {
    // Block only new connections. The old pods keep their open ones, as they would under a new network policy.
    await whileDropping('tcp dport 7820 tcp flags syn', () =>
      expectHalt(logs, 'kubectl rollout restart deploy/orders', /has not joined .* firewalls and network policies/),
    )
    progress('opening the port')
    await rolledOut()
    return 'halts, logs `not-joined`'
  },
}

const onePodBlocked: KubernetesEvent = {
  name: 'one-pod-blocked',
  title: 'port 7820 of one pod blocked',
  isFault: true,
  excuses: { 'in the first 10 s': (request, { startMs }) => request.startMs < startMs + 10_000 },
  run: async () => {
    const startMs = Date.now()
    const alert = 'GrapevineRelayInUse'
    const [pod] = await listPods()
    progress(`waiting for ${alert}, which takes more than two minutes`)
    const hasFired = await whileDropping(`ip daddr ${pod!.ip} tcp dport 7820`, () =>
      within(240_000, async () => (await delay(1000, alertsSince(startMs))).includes(alert)),
    )
    assert.ok(hasFired, `${alert} has not fired`)
    return `alert fires after ${Math.round((Date.now() - startMs) / 1000)} s`
  },
}

const statefulSet: KubernetesEvent = {
  name: 'statefulset',
  title: 'rollout of a StatefulSet',
  prepare: async () => {
    await deleteWorkload()
    const manifest = replace(fromGuide('kind: Deployment'), 'kind: Deployment', 'kind: StatefulSet')
    const fields = fromGuide('serviceName:').replace(/^(?=.)/gm, '  ')
    await apply(replace(manifest, /^ {2}strategy:\n.*\n/m, fields))
    await rolledOut('statefulset/orders')
  },
  run: async () => {
    await restart('statefulset/orders')
    return 'completes'
  },
}

const seedsFromApiServer: KubernetesEvent = {
  name: 'api-server',
  title: 'seeds from a silent API server',
  isFault: true,
  project: 'api-server',
  prepare: async (logs) => {
    await deleteWorkload()
    await apply(await apiServerDeployment())
    await until('each pod reports that it lacks the role', () => podsThatLog(logs, /forbidden/).size === 3)
    await delay(5000) // longer than a bootstrap takes
    assert.ok(!(await listPods()).some(({ isReady }) => isReady), 'a pod is ready without seeds')
    await grantRole()
    await rolledOut()
  },
  run: async (logs) => {
    await whileDropping('tcp dport { 443, 6443 }', async () => {
      await expectHalt(logs, 'kubectl rollout restart deploy/orders', /no answer .* waiting for seeds/)
      await until('each old pod reports the silence', () => podsThatLog(logs, /keeping the previous seeds/).size === 3)
      await rollBack()
    })
    return 'halts, logs `seeds`'
  },
}

/** The deploy events. The last two replace the guide's Deployment. */
const deployEvents: readonly KubernetesEvent[] = [
  rollout,
  scaling,
  keyRotation,
  apiAndWorker,
  brokenRelease('hanging-release', 'release that never listens; rollback', 'silent', /not ready.*HTTP server/),
  brokenRelease('crashing-release', 'release that crashes; rollback', 'down', /the database is down/),
  newPodsBlocked,
  onePodBlocked,
  statefulSet,
  seedsFromApiServer,
]

/** The events by group. Each group has a table with the same name in docs/reference/measurements.md. */
export const groups = { deploys: deployEvents, machines: machineEvents }

/** All events, in the order they run. */
export const events = Object.values(groups).flat()

const podsThatLog = (logs: Logs, pattern: RegExp): Set<string> =>
  new Set(logs().flatMap(({ pod, text }) => (pattern.test(text) ? pod : [])))

/**
 * Undoes the rollout and checks that the new pod exits on SIGTERM. Kubernetes would kill it after 30 s, so finishing
 * sooner shows that it exited on its own.
 */
const rollBack = async (): Promise<void> => {
  progress('rolling back')
  const startMs = Date.now()
  await shell('kubectl rollout undo deploy/orders')
  await rolledOut()
  assert.ok(Date.now() - startMs < 30_000, 'the new pod has not ended at SIGTERM')
}

/**
 * How long a rollout must stay halted. This is longer than the DNS cache and a bootstrap combined, so a pod has time to
 * become ready by mistake.
 */
const haltMs = 50_000

/** Starts a rollout and checks that it halts at its first pod, whose log must explain why. Resolves to that pod. */
const expectHalt = async (logs: Logs, command: string, explanation: RegExp): Promise<Pod> => {
  const oldPods = await listPods()
  await shell(command)
  await delay(haltMs)
  await until(`a pod logs ${explanation}`, () => podsThatLog(logs, explanation).size > 0)
  const pods = await listPods()
  const readyPods = pods.filter(({ isReady }) => isReady)
  assert.deepEqual(readyPods, oldPods, 'the rollout has not halted')
  const newPod = pods.find(({ isReady }) => !isReady)!
  assert.ok(podsThatLog(logs, explanation).has(newPod.name), `the log of ${newPod.name} lacks ${explanation}`)
  return newPod
}
