// npm run test:kubernetes
// Runs the manifests and the EndpointSlice recipe of the Kubernetes guide against a real API server and controller manager.
// This script stands in for the kubelet: it gives each pod an address, a token and a process. Kubernetes refuses endpoints on
// loopback, so each pod has a network namespace.
import { spawn } from 'node:child_process'
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { performance } from 'node:perf_hooks'
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { checkRequirements, Network } from '../hosts/network.mjs'
import { apiPort, checkPrograms, ControlPlane } from './control-plane.mjs'

checkRequirements()
checkPrograms()

const root = join(import.meta.dirname, '../..')
const guide = readFileSync(join(root, 'docs/guides/kubernetes.md'), 'utf8')
const manifests = [...guide.matchAll(/```yaml\n(.*?)```/gs)].map(([, manifest]) => manifest)
const manifestOf = (kind) => manifests.find((manifest) => manifest.includes(`\nkind: ${kind}\n`))

const folder = mkdtempSync(join(tmpdir(), 'grapevine-kubernetes-'))
const network = new Network('k8s', 6)
const [controlHost, ...freeHosts] = network.hosts
network.setNames(controlHost, []) // etcd needs "localhost"
const plane = new ControlPlane(controlHost, folder)
const pods = []

for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))
process.on('exit', (code) => {
  for (const pod of pods) pod.process.kill('SIGKILL')
  plane.stop()
  network.remove()
  if (code === 0) rmSync(folder, { recursive: true, maxRetries: 3 })
  else console.error(`The logs of Kubernetes are in ${folder}.`)
})

const until = async (what, holds, withinMs = 120_000) => {
  const startMs = performance.now()
  while (!holds()) {
    if (performance.now() - startMs > withinMs) {
      const states = pods.map(({ name, status, alive, problems }) => ({ name, status, alive, problems }))
      throw new Error(`not within ${withinMs / 1000} s: ${what}\n${JSON.stringify(states, null, 2)}`)
    }
    await delay(500)
  }
  console.log(`${((performance.now() - startMs) / 1000).toFixed(1).padStart(6)} s  ${what}`)
}

const check = (what, holds) => until(what, () => holds, 0)

const pendingPods = () => {
  const { items } = JSON.parse(plane.kubectl(['get', 'pods', '--output=json']))
  return items.filter(({ status }) => status.podIP === undefined)
}

/** Starts the process of a pod on a free host, with the files and variables that a container gets. */
const startPod = ({ metadata: { name }, spec }) => {
  const host = freeHosts.shift()
  const account = join(folder, name)
  mkdirSync(account)
  writeFileSync(join(account, 'token'), plane.kubectl(['create', 'token', spec.serviceAccountName]).trim())
  writeFileSync(join(account, 'namespace'), 'shop')
  copyFileSync(plane.certificate, join(account, 'ca.crt'))
  const status = { phase: 'Running', podIP: host.ip, podIPs: [{ ip: host.ip }] }
  plane.kubectl(['patch', 'pod', name, '--subresource=status', '--type=merge', '--patch', JSON.stringify({ status })])

  // "ip netns exec" also makes a mount namespace, so only this pod sees the mount.
  const secrets = '/var/run/secrets/kubernetes.io'
  const mount = `mount -t tmpfs none /var/run && mkdir -p ${secrets} && cp -r "$0" ${secrets}/serviceaccount && exec "$@"`
  const flags = ['--require', './test/support/patch-nssocket.cjs', '--import', 'tsx']
  const command = ['sh', '-c', mount, account, process.execPath, ...flags, 'test/kubernetes/pod.ts']
  const api = { KUBERNETES_SERVICE_HOST: controlHost.ip, KUBERNETES_SERVICE_PORT: String(apiPort) }
  const env = { PATH: process.env.PATH, ...api, GOSSIP_NAME: name, GOSSIP_ADVERTISE: host.ip }
  const options = { cwd: root, env, stdio: ['ignore', 'pipe', 'inherit'] }
  const pod = { name, problems: [], process: spawn('ip', ['netns', 'exec', host.space, ...command], options) }
  createInterface(pod.process.stdout).on('line', (line) => {
    const { problem, ...state } = JSON.parse(line)
    if (problem === undefined) Object.assign(pod, state)
    else pod.problems.push(problem)
  })
  pods.push(pod)
  return pod
}

const areOneCluster = (list) => list.every(({ status, alive }) => status === 'ready' && alive === list.length - 1)
const haveReported = (list, pattern) => list.every(({ problems }) => problems.some((text) => pattern.test(text)))

plane.startApiServer()
await until('the API server is ready', () => plane.isReady)
plane.startControllers()
plane.kubectl(['create', 'namespace', 'shop'])
plane.kubectl(['config', 'set-context', '--current', '--namespace=shop'])
await check(
  'the API server accepts all manifests of the guide',
  plane.run([process.execPath, join(root, 'scripts/check-manifests.mjs')]).includes('rolebinding'),
)

// The guide's own steps, except that the role binding comes late.
plane.kubectl(['apply', '--filename=-'], manifestOf('Role'))
plane.kubectl(['delete', 'rolebinding', 'orders-seeds'])
plane.kubectl(['apply', '--filename=-'], manifestOf('Service'))
const deployment = manifestOf('Deployment').replace(/^( +)containers:/m, '$1serviceAccountName: orders\n$&')
plane.kubectl(['apply', '--filename=-'], deployment)
await until('the Deployment has three pods', () => pendingPods().length === 3)
const [old, ...staying] = pendingPods().map(startPod)
await until('without the role, each pod reports the refusal', () => haveReported(pods, /forbidden.*waits for seeds/s))
await delay(5000) // longer than a bootstrap takes
await check(
  'and bootstraps no cluster',
  pods.every(({ status }) => status === 'joining'),
)
plane.kubectl(['apply', '--filename=-'], manifestOf('Role'))
await until('with the role, the pods bootstrap one cluster, although none is ready', () => areOneCluster(pods))

plane.kubectl(['delete', 'pod', old.name])
old.process.kill('SIGTERM')
await until(
  'a pod leaves, and the Deployment replaces it',
  () => old.process.exitCode === 0 && pendingPods().length > 0,
)
const current = [...staying, ...pendingPods().map(startPod)]
await until('the new pod joins', () => areOneCluster(current))

plane.signalApiServer('SIGSTOP')
await until('each pod reports a silent API server', () => haveReported(current, /no answer.*keeps its last seeds/))
await check('and the cluster stays whole', areOneCluster(current))
plane.signalApiServer('SIGCONT')

// A pod that has not joined asks again after a second, so it has an open request when it leaves.
plane.kubectl(['scale', 'deployment', 'orders', '--replicas=4'])
await until('the Deployment has a fourth pod', () => pendingPods().length > 0)
const late = startPod(pendingPods()[0])
plane.signalApiServer('SIGSTOP')
await until('a pod that starts during the silence waits', () => haveReported([late], /no answer.*waits for seeds/))
await delay(2000) // its next request has begun
late.process.kill('SIGTERM')
await until('and its process ends when it leaves', () => late.process.exitCode === 0, 5000)
process.exit()
