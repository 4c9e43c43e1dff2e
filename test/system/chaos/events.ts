import { setTimeout as delay } from 'node:timers/promises'
import { within } from '../../support/polling.js'
import type { Fault } from './damage.js'
import { type DeployedExample, isReady, type Pod, type Role, until } from './deployment.js'
import type { Users } from './users.js'

/** A deploy or fault to inflict on the running application. */
export interface ChaosEvent {
  readonly title: string
  /**
   * Runs the event and resolves to the process that it paused or killed, if any. It must leave the number of processes
   * unchanged.
   */
  readonly run: (deployment: DeployedExample, users: Users) => Promise<Fault | undefined>
}

const pauseMs = 8000
const wrongKeyMs = 10_000
const titles: Readonly<Record<Role, string>> = { web: 'a web process', worker: 'the job runner' }

export const rollingDeploy = (title: string, times: number): ChaosEvent => ({
  title,
  run: async (deployment) => {
    for (let i = 0; i < times; i++) {
      for (const old of [...deployment.pods]) await deployment.replace(old)
    }
    return undefined
  },
})

export const pause = (role: Role): ChaosEvent => ({
  title: `${titles[role]} paused for ${pauseMs / 1000} s`,
  run: async (deployment, users) => {
    const pod = await busiest(role, deployment, users)
    pod.process.kill('SIGSTOP')
    await delay(pauseMs)
    const atMs = Date.now()
    pod.process.kill('SIGCONT')
    await until(`${pod.name} is ready again`, () => isReady(pod))
    return { pod, kind: 'paused', atMs, residents: [] }
  },
})

export const kill = (role: Role): ChaosEvent => ({
  title: `SIGKILL of ${titles[role]}`,
  run: async (deployment, users) => {
    const pod = await busiest(role, deployment, users)
    const residents = users.residents.filter(({ server }) => server === pod.name)
    await deployment.end(pod, 'SIGKILL')
    const atMs = Date.now()
    await deployment.add(role)
    return { pod, kind: 'killed', atMs, residents }
  },
})

export const wrongKey: ChaosEvent = {
  title: 'two pods with the wrong key',
  run: async (deployment) => {
    const pods = (['web', 'worker'] as const).map((role) => deployment.spawn(role, { hasWrongKey: true }))
    const isServing = (pod: Pod): boolean =>
      deployment.lines.some((line) => line.pod === pod && line.text.includes(' serves '))
    await until('the pods with a wrong key listen', () => pods.every(isServing))
    const becomesReady = await within(wrongKeyMs, async () => (await Promise.all(pods.map(isReady))).includes(true))
    if (becomesReady) throw new Error('a pod with a wrong key has become ready')
    await Promise.all(pods.map((pod) => deployment.end(pod, 'SIGTERM')))
    return undefined
  },
}

/**
 * Picks the process where a fault does the most harm: the web process with the most users, or the worker that has just
 * started a job run.
 */
const busiest = async (role: Role, deployment: DeployedExample, { residents }: Users): Promise<Pod> => {
  const usersOf = ({ name }: Pod): number => residents.filter(({ server }) => server === name).length
  if (role === 'web') return deployment.of('web').sort((a, b) => usersOf(b) - usersOf(a))[0]!
  const from = deployment.lines.length
  const begun = () => deployment.lines.slice(from).find(({ text }) => text.includes(' begins '))
  await until('a run of the job begins', () => begun() !== undefined)
  return begun()!.pod
}
