import { ofKey, ValueError, type ValuesOptions } from 'grapevine-rx'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { from, Subject } from 'rxjs'

test('ofKey emits only the updates for the given keys', async () => {
  const keys: string[] = []
  await from([{ key: 'load' }, { key: 'url' }, { key: 'zone' }])
    .pipe(ofKey('load', 'zone'))
    .forEach(({ key }) => keys.push(key))
  expect(keys).toEqual(['load', 'zone'])
})

test.each<[ValuesOptions, string[]]>([
  [{}, ['api db']],
  [{ role: 'api' }, ['api']],
  [{ role: 'api', includeDraining: false }, ['api', '']],
  [{ zone: 'east' }, ['api']],
  [{ zone: 'db' }, ['db']],
  [{ zone: 'db', role: 'api' }, ['']],
  [{ includeStarting: false }, ['db', 'api db']],
])('values$ with %j emits %j, locally and on a peer, as a server starts and drains', (options, expected) => {
  const cluster = new SimulatedCluster<{ url: string }>()
  const db = cluster.start('db')
  const api = cluster.prepare('api', { options: { roles: ['api'], zone: 'east' } })
  const listening = new Subject<never>()
  api.delayReady('HTTP server', listening)
  cluster.run('api')
  api.set('url', 'api')
  db.set('url', 'db')
  cluster.advanceBy(2000)
  const seen = [api, db].map((gossip) => {
    const lists: string[] = []
    gossip.values$('url', options).subscribe((urls) => lists.push([...urls.values()].join(' ')))
    return lists
  })
  listening.complete()
  cluster.advanceBy(1000)
  void api.drain()
  cluster.advanceBy(1000)
  expect(seen).toEqual([expected, expected])
})

test.each(['api', { roles: 'api' }, { role: ['api'] }, { zone: 1 }, { includeDraining: 'false' }])(
  'values$ rejects the invalid options %j',
  (options) => {
    expect(() => new SimulatedCluster().start('a').values$('url', options as never)).toThrow(ValueError)
  },
)
