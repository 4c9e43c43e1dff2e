// Smoke test that runs two nodes from the installed package over each transport. `.ci/run package` runs it on every
// runtime and with every bundler. It should print nothing and exit on its own, which shows that the library leaves no
// handles open.
import { createGossip, nssocketTransport } from 'grapevine-rx'
import { memoryStore } from 'grapevine-rx/testing'
import { inspect } from 'grapevine-rx/inspector'
import { createJobs } from 'grapevine-rx/jobs'
import { createMessages } from 'grapevine-rx/messages'
import { createPresence } from 'grapevine-rx/presence'
import { createSharedMap } from 'grapevine-rx/shared-map'
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { filter, firstValueFrom } from 'rxjs'

const certificates = JSON.parse(readFileSync('certificates.json', 'utf8'))
const encryptionKeys = [randomBytes(32).toString('base64')]

const networks = {
  TCP: { transport: () => nssocketTransport() },
  'TCP with a key': { transport: () => nssocketTransport(), options: { encryptionKeys } },
  TLS: { transport: (name) => nssocketTransport({ tls: certificates[name] }) },
}

const first = (stream$, fits) => firstValueFrom(stream$.pipe(filter(fits)))

async function start(name, seeds, store, { transport, options }) {
  const gossip = createGossip({ cluster: 'package', name, seeds, ...options }, { transport: transport(name) })
  gossip.diagnostics$.subscribe(({ severity, message }) => {
    if (severity === 'error') console.error(message) // warnings are expected: the last node has nobody to hand its data to
  })
  const file = process.argv.includes('--no-file') ? undefined : join(mkdtempSync('map-'), 'flags.json')
  const flags = createSharedMap(gossip, 'flags', { file })
  const node = { gossip, flags, presence: createPresence(gossip), jobs: createJobs(gossip) }
  const counters = createSharedMap(gossip, 'counters', { store })
  await gossip.start()
  return { ...node, counters, messages: createMessages(gossip) }
}

async function openDashboard(gossip) {
  const { url } = await inspect(gossip)
  const get = async (path) => (await globalThis.fetch(url + path)).text()
  assert.match(await get(''), /<grapevine-dashboard>/)
  assert.match(await get('main.js'), /grapevine-dashboard/)
  assert.match(await get('metrics'), /^grapevine_ready 1$/m)
}

async function use(network) {
  const store = memoryStore()
  const ada = await start('ada', [], store, network)
  const bob = await start('bob', [`127.0.0.1:${ada.gossip.address.port}`], store, network)

  const update = first(bob.gossip.updates$, ({ key }) => key === 'greeting')
  ada.gossip.set('greeting', 'hello')
  assert.equal((await update).value, 'hello')

  ada.messages.answer('double', (number) => 2 * number)
  assert.equal(await firstValueFrom(bob.messages.request('ada', 'double', 21)), 42)

  ada.presence.track('lobby', 'ada', {})
  await first(bob.presence.list$('lobby'), ({ size }) => size === 1)

  ada.flags.set('beta', true)
  await ada.flags.replicated()
  assert.equal(bob.flags.get('beta'), true)

  let runs = 0
  await Promise.all([ada, bob].map(({ jobs }) => jobs.once('count', () => void runs++)))
  assert.equal(runs, 1)

  ada.counters.set('visits', 1)
  await ada.counters.replicated()

  await openDashboard(ada.gossip)

  const left = first(bob.gossip.membership$, ({ kind }) => kind === 'left')
  await ada.gossip.leave()
  await left
  await bob.gossip.leave()

  // Both nodes have left, so the entry now exists only in the store.
  const successor = await start('ada', [], store, network)
  await successor.counters.ready()
  assert.equal(successor.counters.get('visits'), 1)
  await successor.gossip.leave()
}

// Avoid top-level `await`, because CommonJS bundles don't support it.
for (const [name, network] of Object.entries(networks)) {
  use(network).catch((error) => {
    console.error(`${name}:`, error)
    process.exit(1)
  })
}
