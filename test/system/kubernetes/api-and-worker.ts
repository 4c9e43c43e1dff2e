/** Follows the api-and-worker section of the deploys guide. Its pods form a separate cluster. */
import assert from 'node:assert/strict'
import { createInterface } from 'node:readline'
import { execa } from 'execa'
import { progress } from '../../../bench/lib/report.js'
import { until } from '../chaos/deployment.js'
import type { KubernetesEvent } from './event.js'
import { fromDeploysGuide, replace } from './guides.js'
import { buildImage } from './images.js'
import { listPods, restart, rolledOut } from './kubectl.js'
import { warningsSince } from './observe.js'
import { shell } from './programs.js'
import { fetchText } from './users.js'

const deployments = ['deploy/invoices-worker', 'deploy/invoices-api']

export const apiAndWorker: KubernetesEvent = {
  name: 'api-and-worker',
  title: 'API and worker rollouts',
  project: 'invoices',
  hasOwnUsers: true,
  prepare: () => buildImage('invoices', /image: (.*)/.exec(fromDeploysGuide('# invoices.yaml'))![1]!),
  run: async (logs) => {
    const startMs = Date.now()
    try {
      await shell(`cd invoices\n${fromDeploysGuide('kubectl apply')}`)
      for (const deployment of deployments) await rolledOut(deployment)
      const answers = await answersDuringRollouts()
      const failures = answers.filter((answer) => !answer.startsWith('invoice from '))
      const lines = logs().filter(({ pod }) => pod.startsWith('invoices-'))
      assert.deepEqual([...failures, ...warningsSince(lines, startMs)], [])
      return 'completes with no failed requests'
    } finally {
      await shell('kubectl delete --filename=invoices/invoices.yaml --ignore-not-found --cascade=foreground')
    }
  },
}

/** Runs the guide's `users.mjs` while each Deployment rolls out, and resolves to the distinct answers it got. */
const answersDuringRollouts = async (): Promise<string[]> => {
  const serviceIp = await shell('kubectl get service invoices --output=jsonpath={.spec.clusterIP}')
  await untilReachable(serviceIp)
  const program = replace(fromDeploysGuide('// users.mjs'), '127.0.0.1:3000', serviceIp)
  const answers: string[] = []
  const users = execa(process.execPath, ['--input-type=module', '--eval', program], { reject: false })
  createInterface(users.stdout).on('line', (answer) => answers.push(answer))
  try {
    for (const deployment of deployments) {
      const workers = (await listPods()).filter(({ name }) => name.startsWith('invoices-worker-'))
      await until('each worker has answered', () =>
        workers.every(({ name }) => answers.includes(`invoice from ${name}`)),
      )
      progress(`rolling out ${deployment}`)
      await restart(deployment)
    }
    assert.equal(users.nodeChildProcess.exitCode, null, 'the users have ended early')
    return answers
  } finally {
    users.kill()
    await users
  }
}

/**
 * Waits until the Service is reachable. kube-proxy learns about the first ready pod slightly later than kubectl does.
 */
const untilReachable = (serviceIp: string): Promise<void> =>
  until('the Service leads to the api', () =>
    fetchText(`http://${serviceIp}/ready`).then(
      () => true,
      () => false,
    ),
  )
