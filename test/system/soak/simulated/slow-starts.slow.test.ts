// Plants a slow start in a pod, to show which delays the soak test excuses.
import { timer } from 'rxjs'
import { SimulatedCluster } from '../../../../src/tools/testing/index.js'
import { Deployment, roundMs, spreadMs } from './deployment.js'
import { Events } from './events.js'
import { Meter } from './meter.js'
import { minuteMs, Time } from './time.js'

/** Starts a pod that takes `delayMs` to become ready, some time after a machine was lost. Returns whether it's reported. */
const isReported = async (afterLossMs: number, delayMs: number): Promise<boolean> => {
  const tuning = { roundIntervalMs: roundMs, heartbeatIntervalMs: roundMs }
  const cluster = new SimulatedCluster({ seed: 1, options: { tuning } })
  const time = new Time(cluster)
  const problems: string[] = []
  const report = (kind: string) => problems.push(kind)
  const deployment = new Deployment(cluster, time, new Events(time, () => true, report), new Meter(cluster, undefined))
  deployment.startMember('quiet', () => deployment.startPod(() => deployment.startPod()))
  await time.advanceBy(2 * minuteMs)
  deployment.crash() // the first crash loses the machine
  await time.advanceBy(spreadMs + afterLossMs)

  const prepare = cluster.prepare.bind(cluster)
  jest.spyOn(cluster, 'prepare').mockImplementationOnce((...parameters) => {
    const gossip = prepare(...parameters)
    gossip.delayReady('a planted delay', timer(delayMs, cluster.scheduler))
    return gossip
  })
  deployment.startPod()
  await time.advanceBy(minuteMs)
  return problems.includes('no ready')
}

test.each([
  ['accepts a start of 35 s while a lost machine is undetected', 100, 35_000, false],
  ['reports a start of 50 s even then', 100, 50_000, true],
  ['reports a start of 20 s once every member has detected the loss', 20_000, 20_000, true],
])('the soak test %s', async (_, afterLossMs, delayMs, expected) => {
  expect(await isReported(afterLossMs, delayMs)).toBe(expected)
})
