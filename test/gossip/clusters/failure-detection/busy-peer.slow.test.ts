import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { MembershipLog } from '../../../support/membership-log.js'

const hangMs = 3000
const runMs = 500

describe.each([
  { size: 3, seed: 1, hangs: 4 },
  { size: 3, seed: 2, hangs: 8 },
  { size: 3, seed: 3, hangs: 6 },
  { size: 8, seed: 4, hangs: 3 },
])('with $size nodes, after one process has hung $hangs times,', ({ size, seed, hangs }) => {
  const afterHangs = () => {
    const log = new MembershipLog()
    const cluster = new SimulatedCluster({ seed, link: { latencyMs: 1, jitterMs: 1 }, watch: log.watch })
    for (let i = 0; i < size; i++) cluster.start(`n${i}`, { machine: `machine-${i}` })
    cluster.advanceBy(20_000 + 137 * seed)
    const hang = (times: number): void => {
      for (let i = 0; i < times; i++) {
        cluster.pause('n1')
        cluster.advanceBy(hangMs)
        cluster.resume('n1')
        cluster.advanceBy(runMs)
      }
    }
    hang(hangs)
    expect(log.of('failed')).toEqual([])
    return { cluster, log, hang }
  }

  test('all peers detect its crash within a second', () => {
    const { cluster, log } = afterHangs()
    cluster.crash('n1')
    cluster.advanceBy(1000)
    expect(log.of('failed')).toEqual(Array(size - 1).fill('n1:7000'))
  })

  test('the other nodes detect a lost machine within 11 s while the hangs continue', () => {
    const { cluster, log, hang } = afterHangs()
    cluster.switchOff('machine-2')
    hang(Math.floor(11_000 / (hangMs + runMs)))
    const reports = log.seen.filter(({ observer, event }) => event.kind === 'failed' && observer !== 'n1:7000')
    expect(reports.map(({ event }) => event.peer)).toEqual(Array(size - 2).fill('n2:7000'))
  })
})
