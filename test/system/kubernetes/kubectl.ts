/** The kubectl operations that an operator performs on the guide's pods. */
import type { V1Pod, V1PodList } from '@kubernetes/client-node'
import { until } from '../../support/polling.js'
import { databaseUrl, machines } from './machines.js'
import { shell } from './programs.js'

export interface Pod {
  readonly name: string
  readonly ip: string
  readonly machine: string
  readonly isReady: boolean
  readonly isTerminating: boolean
}

export const apply = (manifest: string): Promise<string> => shell('kubectl apply --filename=-', manifest)

const podOf = ({ metadata, spec, status }: V1Pod): Pod => ({
  name: metadata?.name ?? '',
  ip: status?.podIP ?? '',
  machine: spec?.nodeName ?? '',
  isReady: status?.conditions?.find(({ type }) => type === 'Ready')?.status === 'True',
  isTerminating: metadata?.deletionTimestamp !== undefined,
})

export const listPods = async (): Promise<Pod[]> =>
  (JSON.parse(await shell('kubectl get pods --output=json')) as V1PodList).items.map(podOf)

/** Resolves once all new pods are ready and all old ones have terminated. */
export const rolledOut = async (workload = 'deploy/orders'): Promise<void> => {
  await shell(`kubectl rollout status ${workload} --timeout=180s`)
  await until(async () => !(await listPods()).some(({ isTerminating }) => isTerminating), { intervalMs: 1000 })
}

export const restart = async (workload = 'deploy/orders'): Promise<void> => {
  await shell(`kubectl rollout restart ${workload}`)
  await rolledOut(workload)
}

/**
 * Drops the library's schema. Call it once no pods are left, or the next pods would catch up on the job's missed runs
 * and report them as late.
 */
export const emptyDatabase = (): Promise<string> =>
  shell(`psql ${databaseUrl} --quiet --command='DROP SCHEMA IF EXISTS grapevine CASCADE'`)

export const deleteWorkload = async (): Promise<void> => {
  await shell('kubectl delete deployments,statefulsets --all --cascade=foreground')
  await emptyDatabase()
}

/**
 * Drops pod packets that match an nftables expression while `during` runs. We can't use a NetworkPolicy, because the
 * bridge doesn't enforce them.
 */
export const whileDropping = async <T>(packets: string, during: () => Promise<T>): Promise<T> => {
  const onEachMachine = (rules: string): Promise<unknown> =>
    Promise.all(machines.map(({ network }) => shell(`nsenter --net=${network} nft -f -`, rules)))
  await onEachMachine(
    `table bridge chaos { chain drops { type filter hook prerouting priority 0; ${packets} drop; }; }`,
  )
  try {
    return await during()
  } finally {
    await onEachMachine('delete table bridge chaos')
  }
}
