// The process that runs on each host. It takes its options as a JSON argument, reads commands from stdin and prints
// what it sees (both as JSON lines), and leaves on SIGTERM.
import { PerformanceObserver } from 'node:perf_hooks'
import { createInterface } from 'node:readline'
import { clearInterval, setInterval } from 'node:timers'
import { createGossip, watchContact } from 'grapevine-rx'
import { BehaviorSubject, take } from 'rxjs'
import { startAccounting } from './accounting.mjs'

const { key = 'plain', hasMessages, ...options } = JSON.parse(process.argv[2])
const keys = new BehaviorSubject([key])
const gossip = createGossip({ ...options, encryptionKeys: keys })
const print = (line) => console.log(JSON.stringify(line))

gossip.membership$.subscribe(({ kind, peer }) => {
  if (kind === 'failed' || kind === 'restarted') print({ problem: `${peer} ${kind}` })
})
gossip.diagnostics$.subscribe(({ kind, message }) => {
  if (['other-key', 'refused-message', 'refused-by-peer'].includes(kind)) print({ problem: message })
  if (kind === 'seeds') print({ state: { lacksSeeds: true } })
})
gossip.status$.subscribe((status) => print({ state: { hasJoined: status === 'ready' } }))
gossip.otherKeys$.subscribe(({ size }) => print({ state: { peersWithOtherKeys: size } }))
gossip.peers$.subscribe((peers) => {
  const alive = [...peers.values()].filter(({ status }) => status === 'alive')
  print({ state: { alive: alive.map(({ name }) => name), hosts: alive.map(({ address }) => address.host) } })
})
const resolvedNames = new Set()
// Node only records successful lookups.
new PerformanceObserver((entries) => {
  for (const { detail } of entries.getEntriesByName('lookup')) resolvedNames.add(detail.hostname)
  print({ state: { resolvedNames: [...resolvedNames] } })
}).observe({ type: 'dns' })
const reportContact = () => {
  watchContact(gossip).isInContact$.subscribe((isInContact) =>
    print({ state: { contact: { isInContact, at: Date.now() } } }),
  )
  gossip.failures$.pipe(take(1)).subscribe(({ at }) => print({ state: { firstFailureAt: at } }))
}
let writer
const accounting = hasMessages ? await startAccounting(gossip, print) : undefined
createInterface(process.stdin.unref()).on('line', (line) => {
  const command = JSON.parse(line)
  if (command.keys !== undefined) keys.next(command.keys)
  else if (command.watchesContact) reportContact()
  else if (command.messages !== undefined) accounting[command.messages]()
  else if (command.isWriting) writer = setInterval(() => gossip.set('time', Date.now()), 100)
  else clearInterval(writer)
})
process.once('SIGTERM', () => void gossip.leave())
await Promise.all([gossip.start(), gossip.joined()]).catch(({ name }) => print({ state: { startError: name } }))
