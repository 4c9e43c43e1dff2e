import * as crypto from 'node:crypto'
import { type Gossip, watchContact } from 'grapevine-rx'
import * as messages from 'grapevine-rx/messages'
import * as operators from 'grapevine-rx/operators'
import * as sharedMap from 'grapevine-rx/shared-map'
import type { SimulatedCluster } from 'grapevine-rx/testing'
import * as t from 'io-ts'
import * as rxjs from 'rxjs'
import { SimulatedDeployment } from '../../support/simulated-deployment.js'
import { load } from '../load.js'
import { blockWith } from '../support.js'

/** Returns the code of the named file in the recipes guide. */
export const recipe = (file: string): string => blockWith('docs/guides/recipes.md', `// ${file}\n`)

/** Runs a recipe with its timers and dates on a process's virtual clock, and returns its exports. */
export const loadOn = (time: ReturnType<SimulatedCluster['time']>, code: string, globals: object = {}): unknown => {
  const imports = {
    'node:crypto': crypto,
    'grapevine-rx': { watchContact },
    'grapevine-rx/messages': messages,
    'grapevine-rx/operators': operators,
    'grapevine-rx/shared-map': sharedMap,
    'io-ts': t,
    rxjs: {
      ...rxjs,
      interval: (periodMs: number) => rxjs.interval(periodMs, time),
      timer: (dueMs: number, periodMs: number) => rxjs.timer(dueMs, periodMs, time),
      timeout: (dueMs: number) => rxjs.timeout(dueMs, time),
      repeat: ({ delay }: { delay: number }) => rxjs.repeat({ delay: () => rxjs.timer(delay, time) }),
      retry: ({ count, delay }: { count: number; delay: number }) =>
        rxjs.retry({ count, delay: () => rxjs.timer(delay, time) }),
    },
  }
  class ProcessDate extends Date {
    static override now = (): number => time.clock().wallMs

    constructor() {
      super(time.clock().wallMs)
    }
  }
  return load(code, imports, { Date: ProcessDate, ...globals })
}

/**
 * Starts the replicas `a`, `b` and `c`. Each loads its own copy of `code`, with timers and dates on that
 * process's virtual clock.
 *
 * @param createApp Called with the code's exports before the node starts.
 */
export const startReplicas = async <App>(
  code: string,
  createApp: (exports: never, gossip: Gossip, time: rxjs.SchedulerLike) => App,
): Promise<SimulatedDeployment<App>> => {
  const deployment: SimulatedDeployment<App> = new SimulatedDeployment(
    ({ host, gossip }) => {
      const time = deployment.cluster.time(host)
      return createApp(loadOn(time, code) as never, gossip, time)
    },
    { createsAppFirst: true, link: { latencyMs: 2 } },
  )
  for (const host of ['a', 'b', 'c']) deployment.start(host)
  await deployment.cluster.advanceByAsync(5000)
  return deployment
}

/** Returns the app of each running process. */
export const appsOf = <App>(deployment: SimulatedDeployment<App>): App[] =>
  deployment.cluster.names.map((host) => deployment.on(host))

/** Pauses a process for `durationMs`, and calls `during` at the start of the pause. */
export const pause = async <App>(
  { cluster }: SimulatedDeployment<App>,
  host: string,
  durationMs: number,
  during?: () => unknown,
): Promise<void> => {
  cluster.pause(host)
  await during?.()
  await cluster.advanceByAsync(durationMs)
  cluster.resume(host)
}

/** Replaces part of a recipe, to show that the part is needed. Throws if the recipe doesn't contain it. */
export const mutate = (code: string, part: string, replacement: string): string => {
  if (!code.includes(part)) throw new Error(`the recipe doesn't contain "${part}"`)
  return code.replace(part, () => replacement)
}
