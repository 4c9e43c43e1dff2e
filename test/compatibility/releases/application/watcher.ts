// A node that tells the test how it sees the member "new", whenever that changes.
import { createGossip } from 'grapevine-rx'
import { distinctUntilChanged, map } from 'rxjs'

const gossip = createGossip({
  cluster: 'releases',
  name: 'old',
  port: 0,
  seeds: [process.argv[2]!],
  pauseToleranceMs: 60_000,
})
gossip.diagnostics$.subscribe(({ severity, message }) => severity !== 'info' && process.send!(message))
gossip.updates$.subscribe(({ key, isInitial }) => !isInitial && process.send!(`update of ${key}`))
const view$ = gossip.peers$.pipe(
  map(() => {
    const peer = gossip.peers.get('new')
    if (peer?.status !== 'alive') return peer?.status
    return `${peer.isDraining ? 'draining' : 'alive'}, ${gossip.owners('key').includes('new') ? 'owns' : 'owns no'} keys`
  }),
  distinctUntilChanged(),
)
void gossip.ready().then(() => view$.subscribe((view) => process.send!(view ?? 'unknown')))
void gossip.start()
process.on('disconnect', () => process.exit())
