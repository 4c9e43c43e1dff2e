// Checks that callbacks don't see the `AsyncLocalStorage` store of the request that first loaded the package.
// `.ci/run package` runs it on every runtime, because each one hides a context's stores in its own way.
const assert = require('node:assert/strict')
const { AsyncLocalStorage } = require('node:async_hooks')
const { firstValueFrom, tap } = require('rxjs')

const request = new AsyncLocalStorage()
const stores = {}
const record = (callback) => {
  stores[callback] ??= request.getStore()
  // The other callbacks share one empty context, which mustn't keep this store.
  if (callback !== 'admit') request.enterWith(callback)
  return true
}

async function startLazily() {
  const { createGossip } = require('grapevine-rx')
  const { createJobs } = require('grapevine-rx/jobs')
  const { createMessages } = require('grapevine-rx/messages')
  const create = (name, options) => {
    const gossip = createGossip({ cluster: 'package', name, ...options })
    gossip.diagnostics$.subscribe(({ severity, message }) => severity === 'error' && console.error(message))
    return { gossip, jobs: createJobs(gossip), messages: createMessages(gossip) }
  }
  const ada = create('ada', { admit: () => record('admit') })
  await ada.gossip.start()
  const bob = create('bob', { seeds: [`127.0.0.1:${ada.gossip.address.port}`] })
  await bob.gossip.start()
  await bob.gossip.ready()
  return { ada, bob }
}

async function use({ ada, bob }) {
  const update = firstValueFrom(ada.gossip.updates$.pipe(tap(() => record('subscriber'))))
  bob.gossip.set('greeting', 'hello')
  await update
  ada.messages.answer('ping', () => record('handler'))
  await firstValueFrom(bob.messages.request('ada', 'ping'))
  await Promise.all([ada, bob].map(({ jobs }) => jobs.once('import', () => record('job'))))
  await Promise.all([ada.gossip.stop(), bob.gossip.stop()])
  assert.deepEqual(stores, { admit: undefined, subscriber: undefined, handler: undefined, job: undefined })
}

request.run('first request', startLazily).then((nodes) => request.run('second request', use, nodes))
