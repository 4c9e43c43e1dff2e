import * as v from 'valibot'
import { z } from 'zod'
import { createGossip, type Gossip, ValueError } from '../../../src/gossip/index.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'
import { closeAll, cleanUp, next } from '../network/transport/sockets.js'
import type { Equal, Expect } from '../../compatibility/types/expect.js'

afterEach(closeAll)

const ofZod = { place: z.object({ zone: z.string(), rack: z.number().int() }), role: z.enum(['api', 'worker']) }
const ofValibot = {
  place: v.object({ zone: v.string(), rack: v.pipe(v.number(), v.integer()) }),
  role: v.picklist(['api', 'worker']),
}

const make = {
  Zod: (seeds: string[]) => createGossip({ cluster: 'test', seeds, schema: ofZod }),
  Valibot: (seeds: string[]) => createGossip({ cluster: 'test', seeds, schema: ofValibot }),
}

interface Values {
  readonly place: { zone: string; rack: number }
  readonly role: 'api' | 'worker'
}
export type Inferred = [
  Expect<Equal<ReturnType<typeof make.Zod>, Gossip<{ readonly [K in keyof Values]: Values[K] }>>>,
  Expect<Equal<ReturnType<typeof make.Valibot>, Gossip<{ readonly [K in keyof Values]: Values[K] }>>>,
]

describe.each(['Zod', 'Valibot'] as const)('a %s schema', (library) => {
  it("validates both local writes and peers' values", async () => {
    const node = make[library]([])
    cleanUp(() => node.stop())
    await node.start()
    // The peer has no schema, like a different version of the app.
    const seeds = [`${node.address.host}:${node.address.port}`]
    const peer = createGossip({ cluster: 'test', seeds, tuning: { roundIntervalMs: 50 } })
    cleanUp(() => peer.stop())
    await peer.start()

    const place = { zone: 'a', rack: 7 }
    expect(() => node.set('place', { zone: 'a', rack: 7.5 })).toThrow(ValueError)
    expect(() => node.set('place', { zone: 'a', rack: 7.5 })).toThrow(/the schema rejected it: rack: /)
    node.set('place', place)
    expect(await next(peer.updates$)).toMatchObject({ key: 'place', value: place })

    const refused = next(node.diagnostics$, ({ kind }) => kind === 'value-refused')
    const accepted = next(node.updates$)
    peer.set('role', 'queen')
    expect(await refused).toMatchObject({ key: 'role', peer: peer.name })
    peer.set('role', 'worker')
    expect(await accepted).toMatchObject({ key: 'role', value: 'worker' })
  })
})

test("fields that a transforming schema strips from a DTO aren't published", () => {
  class User {
    readonly age = '7'
    readonly password = 'secret'
  }
  const cluster = new SimulatedCluster()
  const writer = cluster.start('a', { options: { schema: { user: z.object({ age: z.string().transform(Number) }) } } })
  const reader = cluster.start('b')
  writer.set('user', new User())
  cluster.runUntilSettled()
  expect(reader.value(writer.name, 'user')).toEqual({ age: '7' })
})
