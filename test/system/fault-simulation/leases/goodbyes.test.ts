import type { Action } from '../simulation/simulation.js'
import { checkGoodbyes } from './goodbyes.js'
import { emptyLog, logFault, newProcess } from './log.js'

const cut: Action = { atMs: 0, kind: 'cut', from: 'peer', to: 'leaver' }

test.each<[string, number, Action[], number]>([
  ['accepts a goodbye that takes 60 ms', 1060, [], 0],
  ['reports a goodbye that takes over 60 ms', 1061, [], 1],
  ['excuses a goodbye that is lost during a cut', Infinity, [cut], 0],
  ['reports a goodbye that is lost just after a cut heals', Infinity, [cut, { atMs: 999, kind: 'heal' }], 1],
  ['excuses a late goodbye if the peer is paused', 1500, [{ atMs: 0, kind: 'pause', node: 'peer' }], 0],
])('checkGoodbyes %s', (_, atMs, faults, violations) => {
  const log = emptyLog()
  log.processes.push(
    { ...newProcess('leaver', 0), endedMs: 1000, redialledHosts: ['peer'] },
    { ...newProcess('peer', 0), joinedMs: 0, seenLeaves: [{ host: 'leaver', atMs }] },
  )
  for (const fault of faults) logFault(log, fault, fault.atMs)
  expect(checkGoodbyes(log, 2000).violations).toHaveLength(violations)
})
