import type { Action } from '../simulation/simulation.js'
import { checkGoodbyes } from './goodbyes.js'
import { emptyLog, logFault, newProcess } from './log.js'

const cut: Action = { atMs: 0, kind: 'cut', from: 'peer', to: 'leaver' }

test.each<[string, number, Action[], number]>([
  ['may take 60 ms', 1060, [], 0],
  ['must not take longer', 1061, [], 1],
  ['may be lost during a cut', Infinity, [cut], 0],
  ['must not be lost just after a cut', Infinity, [cut, { atMs: 999, kind: 'heal' }], 1],
  ['may wait for a paused peer', 1500, [{ atMs: 0, kind: 'pause', node: 'peer' }], 0],
])('checkGoodbyes %s', (_, atMs, faults, violations) => {
  const log = emptyLog()
  log.processes.push(
    { ...newProcess('leaver', 0), endedMs: 1000, redialledHosts: ['peer'] },
    { ...newProcess('peer', 0), joinedMs: 0, seenLeaves: [{ host: 'leaver', atMs }] },
  )
  for (const fault of faults) logFault(log, fault, fault.atMs)
  expect(checkGoodbyes(log, 2000).violations).toHaveLength(violations)
})
