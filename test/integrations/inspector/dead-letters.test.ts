import { filter, firstValueFrom, Subject } from 'rxjs'
import { createEntities, Refusal } from '../../../src/features/entities/index.js'
import { createGossip, type Gossip } from '../../../src/gossip/index.js'
import { inspect, type InspectorOptions } from '../../../src/integrations/inspector/index.js'
import { memoryStore } from '../../../src/tools/testing/index.js'
import { firstMessageOf } from './first-message.js'

const token = 'a-token-for-tests'
const bearer = { authorization: `Bearer ${token}` }
const login = { authorization: `Basic ${btoa(`anybody:${token}`)}` }

let gossip: Gossip
afterEach(() => gossip.stop())

/** An inspected node whose handler has refused its first call. */
const afterRefusal = async (options: InspectorOptions) => {
  gossip = createGossip({ cluster: 'dead-letters' })
  const { url } = await inspect(gossip, options)
  await gossip.start()
  const store = memoryStore()
  const charged = new Subject<string>()
  let key = ''
  const orders = createEntities(gossip, 'order', {
    store,
    initial: 0,
    commands: { pay: () => ({ events: [{ kind: 'charge' as const, card: 'secret card' }] }) },
    onEvent: {
      charge: (_, context): void => {
        if (key !== '') return charged.next(context.key)
        key = context.key
        throw new Refusal('secret code', 'secret message', 'secret data')
      },
    },
  })
  const reported = firstValueFrom(gossip.diagnostics$.pipe(filter(({ kind }) => kind === 'entities-dead-letter')))
  await Promise.all([orders.dispatch('17', 'pay'), reported])
  const send = (method: string, path: string, headers = {}) =>
    fetch(`${url}dead-letters${path}?type=order`, { method, headers })
  const list = async (): Promise<unknown> => (await send('GET', '', login)).json()
  /** The statuses of a read, a retry and a discard. */
  const statusesWith = async (headers: object): Promise<number[]> => [
    (await send('GET', `/${key}`, headers)).status,
    (await send('POST', `/${key}/retry`, headers)).status,
    (await send('DELETE', `/${key}`, headers)).status,
  ]
  return { url, store, key, charged, send, list, statusesWith }
}

it('an inspector without a token lists dead letters, but shows no event or error, and changes nothing', async () => {
  const { url, store, key, list, statusesWith } = await afterRefusal({})
  expect(await statusesWith(bearer)).toEqual([403, 403, 403])
  const atMs: unknown = expect.any(Number)
  expect(await list()).toEqual({
    letters: [{ key, id: '17', source: 'event', kind: 'charge', reason: 'refused', attempts: 1, atMs }],
    hasMore: false,
  })

  jest.spyOn(store, 'list').mockRejectedValue(new Error('secret password'))
  expect(await list()).toEqual({ error: 'the node cannot read the dead letters (STORE_FAILED); see its diagnostics' })

  const history = JSON.stringify(await firstMessageOf(`${url}history`))
  const metrics = await (await fetch(`${url}metrics`)).text()
  const lookUp = await (await fetch(`${url}entity?type=order&id=17`)).text()
  expect(history).toContain('has become a dead letter')
  expect(metrics).toContain('grapevine_dead_letters_total{type="order",kind="charge"} 1\n')
  expect(history + metrics + lookUp).not.toContain('secret')
})

it('only the bearer token reads and retries a dead letter', async () => {
  const { key, charged, send, statusesWith } = await afterRefusal({ token })
  expect((await send('GET', '')).status).toBe(401)
  for (const headers of [{}, login, { authorization: 'Bearer wrong' }])
    expect(await statusesWith(headers)).toEqual([401, 401, 401])
  expect((await send('GET', `/${key}/retry`, bearer)).status).toBe(405)
  expect((await send('GET', '/%00', bearer)).status).toBe(404)
  expect(await (await send('GET', `/${key}`, bearer)).json()).toMatchObject({
    event: { card: 'secret card' },
    error: { message: 'secret message' },
  })

  const chargedKey = firstValueFrom(charged)
  expect(await statusesWith(bearer)).toEqual([200, 204, 404])
  expect(await chargedKey).toBe(key)
})

it('a discarded dead letter cannot be read or retried', async () => {
  const { key, send, list, statusesWith } = await afterRefusal({ token })
  expect((await send('DELETE', `/${key}`, bearer)).status).toBe(204)
  expect(await statusesWith(bearer)).toEqual([404, 404, 404])
  expect(await list()).toEqual({ letters: [], hasMore: false })
})
