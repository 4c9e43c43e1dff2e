import { emptyLog, type Hop, newProcess, type Period, type Write } from './log.js'
import { allowedDelayMs } from './transit.js'

const hop = (from: string, to: string, sentMs: number, readMs: number): Hop => ({ from, to, sentMs, readMs })

/** Returns the delay that's allowed at 30 s for a write that took these hops. */
const delayMsAfter = (hops: Hop[], pauses: Period[] = [], hasLeft = false): number => {
  const writer = { ...newProcess('writer', 0), hasLeft }
  const reader = { ...newProcess('reader', 0), pauses }
  const log = { ...emptyLog(), processes: [writer, reader] }
  const write: Write = { kind: 'set', atMs: 0, minVersion: 1, endsMs: 60_000, sends: [], hops }
  return allowedDelayMs(log, writer, reader, write, 30_000)
}

describe('allowedDelayMs', () => {
  it('adds up the time in transit, but not the time that a relay holds the value', () => {
    expect(delayMsAfter([hop('writer', 'relay', 0, 1000), hop('relay', 'reader', 5000, 7000)])).toBe(3020)
  })

  it("ignores messages that weren't on the way to the reader", () => {
    const hops = [hop('writer', 'other', 0, 900), hop('other', 'writer', 900, 950), hop('writer', 'reader', 995, 1000)]
    expect(delayMsAfter(hops)).toBe(25)
  })

  it("counts at most 4.5 s of the reader's pause, unless the writer has left", () => {
    const hops = [hop('writer', 'reader', 0, 30_000)]
    const pauses = [{ fromMs: 1000, toMs: 30_000 }]
    expect([delayMsAfter(hops, pauses), delayMsAfter(hops, pauses, true)]).toEqual([5520, 30_020])
  })

  it("counts a whole retransmission that arrives well after the reader's pause", () => {
    expect(delayMsAfter([hop('writer', 'reader', 0, 30_000)], [{ fromMs: 1000, toMs: 27_000 }])).toBe(30_020)
  })
})
