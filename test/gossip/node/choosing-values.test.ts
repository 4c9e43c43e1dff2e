import { ofKey, ValueError, type ValuesOptions } from 'grapevine-rx'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { from, Subject } from 'rxjs'

test('ofKey passes only the updates of its keys', async () => {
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
])('while a server starts and drains, values$ with %j shows %j on it and on a peer', (options, expected) => {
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
  'values$ refuses %j',
  (options) => {
    expect(() => new SimulatedCluster().start('a').values$('url', options as never)).toThrow(ValueError)
  },
)
