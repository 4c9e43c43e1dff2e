import { firstValueFrom } from 'rxjs'
import { createGossip } from '../../../src/gossip/node/gossip.js'
import type { Diagnostic } from '../../../src/gossip/node/contract/diagnostic.js'
import { NameConflictError } from '../../../src/lib/errors.js'
import { closeAll, cleanUp, next } from '../network/transport/sockets.js'
import { withoutPauses } from '../../support/pauses.js'

/** Creates a node that uses real sockets, so nodes connect as they would across processes. */
const make = (name: string, seeds: readonly string[] = []) => {
  const node = createGossip({ cluster: 'test', name, seeds })
  cleanUp(() => node.stop())
  return node
}

const addressOf = ({ address }: { address: { host: string; port: number } }): string =>
  `${address.host}:${address.port}`

afterEach(closeAll)

test('a node fails to join if its name is already in use, and the original keeps running', async () => {
  const first = make('api-1')
  await first.start()
  const other = make('api-2', [addressOf(first)])
  await other.start()
  await other.joined()
  const told: Diagnostic[] = []
  withoutPauses(other.diagnostics$).subscribe((diagnostic) => told.push(diagnostic))
  const events: string[] = []
  other.membership$.subscribe(({ kind, peer }) => events.push(`${kind} ${peer}`))
  const reported = firstValueFrom(withoutPauses(first.diagnostics$))

  const copy = make('api-1', [addressOf(other)])
  // If the machine stalls, `start` stops waiting for the seed and resolves, so the error comes from `joined`.
  const refusal = await copy
    .start()
    .then(() => copy.joined())
    .catch((cause: unknown) => cause)

  expect(refusal).toBeInstanceOf(NameConflictError)
  expect(refusal).toMatchObject({ rival: first.address })
  expect(String(refusal)).toContain(`the name "api-1" is already in use by the process at ${addressOf(first)}`)
  expect(copy.statusDetails).toEqual({ status: 'stopped', reason: refusal })
  expect(await reported).toMatchObject({ kind: 'name-conflict', severity: 'error', peer: 'api-1' })
  if (told.length === 0) await next(other.diagnostics$, ({ kind }) => kind === 'name-conflict')
  expect(told).toMatchObject([{ kind: 'name-conflict', peer: 'api-1' }])
  expect([first.status, events]).toEqual(['ready', []])
})

test('a node that restarts at a new address reclaims its name', async () => {
  const seed = make('seed')
  await seed.start()
  const former = make('api-1', [addressOf(seed)])
  await former.start()
  await next(seed.peers$, ({ size }) => size === 1)
  await former.stop() // no leave message, so the seed still considers it alive
  const again = make('api-1', [addressOf(seed)])
  await again.start()
  await next(seed.peers$, (peers) => peers.get('api-1')?.address.port === again.address.port)
  expect(again.status).toBe('ready')
})
