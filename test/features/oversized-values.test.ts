import * as fc from 'fast-check'
import { type Json, ValueError } from 'grapevine-rx'
import { createPresence } from 'grapevine-rx/presence'
import { SimulatedCluster } from 'grapevine-rx/testing'
import * as t from 'io-ts'
import { z } from 'zod'
import { ByteBudget, stringifyWithin } from '../../src/lib/pure/byte-budget.js'
import { copyJson } from '../../src/lib/pure/json.js'
import { show } from '../../src/lib/show.js'
import { sharedGraph } from '../support/oversized.js'
import { outcomeOf, startThree } from './messages/simulated.js'

const graph = (): Json => sharedGraph(500) as Json

const thrownBy = (act: () => unknown): unknown => {
  try {
    return act()
  } catch (error) {
    return error
  }
}

describe.each([
  ['no schema', undefined],
  ['an io-ts schema', t.unknown],
  ['a schema that adds a default', z.object({ plan: z.any(), version: z.number().default(1) })],
])('with %s, an oversized value is refused without being read whole', (_, schema) => {
  const refusal = { code: 'VALUE', limit: { name: 'maxEntryBytes', max: 8192 } }

  test('by set', () => {
    const gossip = new SimulatedCluster().start('a', { options: schema && { schema: { key: schema } } })
    expect(thrownBy(() => gossip.set('key', { plan: graph() }))).toMatchObject(refusal)
  })

  test('by presence', () => {
    const presence = createPresence(new SimulatedCluster().start('a'), { schema: schema as never })
    expect(thrownBy(() => presence.track('room', 'ada', { plan: graph() } as never))).toMatchObject(refusal)
  })

  test('by send', () => {
    const { a, b } = startThree({ maxPayloadBytes: 8192, schema: schema && { x: schema, connect: t.null } })
    const error = thrownBy(() => a.send(b.name, 'x', { plan: graph() }))
    expect(error).toBeInstanceOf(ValueError)
    expect(String(error)).toContain('"maxPayloadBytes"')
  })
})

test('an oversized request, response or error fails its call without being read whole', () => {
  const { cluster, a, b } = startThree({ maxPayloadBytes: 8192 })
  b.answer('response', graph)
  b.answer('error', () => {
    throw Object.assign(new Error('failed'), { data: graph() })
  })
  const errors: unknown[] = []
  for (const call$ of [a.requestAny('x', graph()), a.request(b.name, 'response'), a.request(b.name, 'error')])
    call$.subscribe({ error: (error: unknown) => errors.push(error) })
  const stream = outcomeOf(a.stream(b.name, 'x', graph()))
  cluster.advanceBy(100)
  const message: unknown = expect.stringContaining('too large')
  expect(errors).toMatchObject(['INVALID_INPUT', 'HANDLER_FAILED', 'HANDLER_FAILED'].map((code) => ({ code, message })))
  expect(stream).toEqual(['INVALID_INPUT'])
})

test('set accepts a huge value if its schema strips the bulk of it', () => {
  const gossip = new SimulatedCluster().start('a', { options: { schema: { key: z.object({ id: z.number() }) } } })
  const entity = { id: 1, plan: graph() }
  gossip.set('key', entity)
  expect(gossip.get('key')).toEqual({ id: 1 })
})

test('show only reads the start of a huge value', () => {
  expect(show(graph())).toMatch(/^\{"build":.{68}\.\.\.$/)
})

test('a budget of exactly the JSON size is enough for any value, and show prints the start of that JSON', async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), (value) => {
      const json = JSON.stringify(value)
      const bytes = Buffer.byteLength(json)
      expect(JSON.stringify(copyJson(value, 1000, new ByteBudget(bytes)))).toBe(json)
      expect(stringifyWithin(value, bytes)).toBe(json)
      expect(show(value)).toBe(json.length > 80 ? `${json.slice(0, 77)}...` : json)
    }),
  )
})
