import * as t from 'io-ts'
import { concatMap, firstValueFrom, type Observable, take } from 'rxjs'
import type { RecordedStep } from '../../../src/gossip/node/record.js'
import { record, type RecordOptions } from '../../../src/gossip/index.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'

const twoNodes = () => {
  const cluster = new SimulatedCluster()
  const [ada, bob] = cluster.startMany(['ada', 'bob'])
  cluster.advanceBy(3000)
  const write = (key: string, value: string): void => {
    bob.set(key, value)
    cluster.advanceBy(1000)
  }
  return { cluster, ada, bob, write }
}

const collect = (lines$: Observable<string>) => {
  const lines: string[] = []
  const subscription = lines$.subscribe((line) => lines.push(line))
  const events = () => lines.flatMap((line) => (JSON.parse(line) as RecordedStep).events)
  return { lines, subscription, events }
}

describe('a recording', () => {
  it.each([
    [{ families: ['lease:*'] }, ['lease:1', 'lease:1']],
    [{ keys: [] }, []],
    [{ keys: ['token'] }, ['token', 'token']],
    [{ keys: ['token'], families: ['lease:*'] }, ['lease:1', 'token', 'lease:1', 'token']],
    [{ keys: 'all' }, ['lease:1', 'token', 'lease:1', 'token']],
    [{ families: ['*'] }, ['lease:1', 'token', 'lease:1', 'token']],
  ] as const)('includes only the keys selected by %j, and no namespace keys', (options, recorded) => {
    const { ada, bob, write } = twoNodes()
    const writeAll = (value: string): void => {
      bob.namespace('feature').set('lease:1', value)
      write('lease:1', value)
      write('token', value)
    }
    writeAll('before')
    const { events } = collect(record(ada, options))
    writeAll('after')
    expect(events()).toMatchObject(recorded.map((key) => ({ key })))
  })

  it("doesn't leak a redacted value in its initial state, its changes or its previous values", () => {
    const { ada, write } = twoNodes()
    write('token', 'first secret')
    const { lines, events } = collect(record(ada, { keys: 'all', redact: (_, key) => `a ${key}` }))
    write('token', 'second secret')
    expect(events()).toMatchObject([{ value: 'a token' }, { value: 'a token' }])
    expect(lines.join('')).not.toContain('secret')
  })

  it("includes the node's own writes, deletions and expiries for the selected keys, redacted", () => {
    const { cluster, ada } = twoNodes()
    const writeAll = (): void => {
      for (const key of ['lease:1', 'token']) ada.set(key, 'secret', { ttlMs: 1000 })
      ada.namespace('feature').set('lease:1', 'secret')
    }
    writeAll()
    const { lines } = collect(record(ada, { families: ['lease:*'], redact: () => 'hidden' }))
    ada.delete('lease:1')
    writeAll()
    const set = { kind: 'set', key: 'lease:1', value: 'hidden' }
    cluster.advanceBy(2000)
    const writes = lines.flatMap((line) => (JSON.parse(line) as RecordedStep).own)
    expect(writes).toEqual([set, { kind: 'deleted', key: 'lease:1' }, set, { kind: 'expired', key: 'lease:1' }])
  })

  it("errors if redact tries to mutate a value, leaving the node's value intact", async () => {
    const { cluster, ada, bob } = twoNodes()
    const ended = record(ada, { keys: 'all', redact: (value) => (value as number[]).fill(0) }).forEach(() => {})
    bob.set('pins', [1234])
    cluster.advanceBy(1000)
    await expect(ended).rejects.toThrow('read only')
    expect(ada.value(bob.name, 'pins')).toEqual([1234])
  })

  it("includes values that the node's schema rejects", () => {
    const { cluster, write } = twoNodes()
    const { events } = collect(
      record(cluster.start('cem', { options: { schema: { load: t.number } } }), { keys: 'all' }),
    )
    write('load', 'high')
    expect(events()).toContainEqual(expect.objectContaining({ value: 'high' }))
  })

  it('includes an update only once if it starts while that update is being emitted', () => {
    const { ada, write } = twoNodes()
    const { events } = collect(ada.updates$.pipe(take(1)).pipe(concatMap(() => record(ada, { keys: 'all' }))))
    write('load', 'high')
    expect(events()).toHaveLength(1)
  })

  it('starts when its node does, emits nothing while idle, and completes when the node stops', () => {
    const cluster = new SimulatedCluster()
    const { lines, subscription } = collect(record(cluster.prepare('ada'), { keys: 'all' }))
    cluster.run('ada')
    cluster.advanceBy(10_000)
    cluster.crash('ada')
    expect(lines).toEqual([expect.stringContaining('"self":{"name":"ada:7000"')])
    expect(subscription.closed).toBe(true)
  })

  it('completes instead of emitting a line that would exceed maxBytes', () => {
    const { ada, write } = twoNodes()
    const { events, subscription } = collect(record(ada, { keys: 'all', maxBytes: 4000 }))
    for (const letter of 'äö') write('text', letter.repeat(1000))
    expect(events()).toHaveLength(1)
    expect(subscription.closed).toBe(true)
  })

  it('errors if the current state alone exceeds maxBytes', async () => {
    const lines$ = record(twoNodes().ada, { keys: 'all', maxBytes: 100 })
    await expect(firstValueFrom(lines$)).rejects.toThrow('record fewer keys or raise "maxBytes"')
  })
})

test.each([
  [{}, `option "keys" must be 'all' or a list of keys`],
  [{ keys: 'load' }, `option "keys" must be 'all' or a list of keys`],
  [{ keys: 'all', redacts: String }, 'did you mean "redact"?'],
  [{ keys: 'all', maxBytes: 0 }, 'option "maxBytes" must be'],
])('record rejects the options %j', (options, message) => {
  expect(() => record(new SimulatedCluster().start('ada'), options as RecordOptions)).toThrow(message)
})

test('record rejects a key that matches nothing in the schema', () => {
  const schema = { load: t.number, 'lease:*': t.string }
  const ada = new SimulatedCluster({ options: { schema } }).start('ada')
  expect(() => record(ada, { keys: ['load', 'lease:1'], families: ['lo*', 'lease:*', '*'] })).not.toThrow()
  expect(() => record(ada, { families: ['leese:*'] })).toThrow('option "families": "leese:*" does not match')
  expect(() => record(ada, { keys: ['load', 'lease'] })).toThrow('"lease" does not match any key in the schema')
})
