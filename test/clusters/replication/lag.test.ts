import { messageBytes } from '../../../src/network/wire/codec.js'
import { Lab } from '../../core/support/lab.js'
import type { LabNode } from '../../core/support/lab-node.js'
import { delta, set } from '../../core/support/make.js'
import { hosts } from '../support.js'

const lagOf = ({ node }: LabNode): number => node.stats.read().replicationLagMs
const large = 'x'.repeat(4000)

/** A cluster in which no large message reaches the last node, as on a path with a wrong MTU. */
const withBlackHole = (size: number) => {
  const lab = new Lab()
  const nodes = lab.cluster(...hosts(size))
  const [writer, reader] = [nodes[0]!, nodes.at(-1)!]
  lab.run(10_000)
  lab.reaches = (_, to, __, message) => to !== reader || messageBytes(message) < large.length
  lab.set(writer, 'k', large)
  return { lab, writer, reader }
}

describe('a replica that stays behind', () => {
  it.each([3, 10])('is reported with the name of its peer if large messages are lost among %i nodes', (size) => {
    const { lab, reader } = withBlackHole(size)
    lab.run(29_000)
    expect(reader.reported('replication-lag')).toEqual([])
    lab.run(21_000)
    expect(reader.statuses.n0).toBe('alive')
    expect(lagOf(reader)).toBeGreaterThan(30_000)
    expect(lab.nodes.flatMap((node) => node.reported('replication-lag'))).toEqual([
      expect.objectContaining({ peer: 'n0', message: expect.stringMatching(/version 0 of 1.*the network/) as string }),
    ])
    lab.reaches = () => true
    lab.run(10_000)
    expect([reader.map('n0'), lagOf(reader)]).toEqual([{ k: large }, 0])
  })

  it('is reported once a minute if it exceeds a limit, and the report names the limits', () => {
    const lab = new Lab({ maxStateBytes: 1024 })
    const [writer, reader] = lab.cluster('writer', 'reader') as [LabNode, LabNode]
    lab.set(writer, 'k', large)
    lab.run(100_000)
    const report = { peer: 'writer', message: expect.stringContaining('maxStateBytes') as string }
    expect(reader.reported('replication-lag')).toMatchObject([report, report])
  })

  it('no longer counts when its peer has failed', () => {
    const { lab, writer, reader } = withBlackHole(3)
    lab.run(10_000)
    expect(lagOf(reader)).toBeGreaterThan(0)
    writer.stop()
    lab.run(40_000)
    expect([reader.statuses.n0, lagOf(reader), reader.reported('replication-lag')]).toEqual(['failed', 0, []])
  })
})

test.each([1, 8])('a replica that always gets writes %i s late has a steady lag of that time', (lateSeconds) => {
  const lab = new Lab({ suspectPhi: 1e9 })
  const [reader, teller] = [lab.add('reader'), lab.add('teller')]
  const lags = new Set<number>()
  for (let written = 1; written <= 40; written++) {
    const held = Math.max(0, written - lateSeconds)
    const entries = held === 0 ? [] : [set(held, 'k')]
    lab.tell(teller, reader, delta({ entries, toVersion: held, senderMaxVersion: written }))
    if (held > 0) lags.add(lagOf(reader))
    lab.advance(1000)
  }
  expect([...lags]).toEqual([lateSeconds * 1000])
})
