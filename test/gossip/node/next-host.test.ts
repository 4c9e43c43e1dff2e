import { type AddressFacts, type HostPlan, planHost } from '../../../src/gossip/node/peering/next-host.js'

const original = '192.168.1.7'
const renewed = '192.168.1.8'
const nearSeed = '10.0.0.7'
const wifi = '10.1.0.7'
const bridge = '172.18.0.1'

const having = (...addresses: string[]) => ({ links: addresses.map((address) => ({ address, cidr: `${address}/24` })) })
const alwaysHad = (...others: string[]) => ({ atStart: [original, ...others], lastAvailable: [original, ...others] })
const use = (host: string): HostPlan => ({ kind: 'use', host })
const followRoutes = (...candidates: string[]): HostPlan => ({ kind: 'follow-routes', candidates })

/** A node on a machine that also runs Docker. Its seed is on another subnet. */
const settled: AddressFacts = {
  original,
  current: original,
  landmarks: ['10.0.0.1', original],
  isLocalCluster: false,
  ...having(original, bridge),
  ...alwaysHad(bridge),
}

test.each<[string, Partial<AddressFacts>, HostPlan]>([
  ['uses the original address if the machine has it', { current: wifi, ...having(wifi, original) }, use(original)],
  ['has no candidates if the machine has no address', having(), followRoutes()],
  ["uses the only address if it's new", having(wifi), use(wifi)],
  ['counts an address once if two interfaces have it', having(wifi, wifi), use(wifi)],
  ['lets the routes decide if a new address is one of several', having(wifi, bridge), followRoutes(wifi)],
  ['rules out an address that was there all along', having(bridge), followRoutes()],
  ['accepts any address in a local cluster', { ...having(bridge), isLocalCluster: true }, use(bridge)],
  ['accepts an old address on the original subnet', { ...having(renewed), ...alwaysHad(renewed) }, use(renewed)],
  ["accepts an old address on a seed's subnet", { ...having(nearSeed), ...alwaysHad(nearSeed) }, use(nearSeed)],
  [
    'requires a route for an address that appeared while the advertised one still worked',
    { ...having(bridge), atStart: [original] },
    followRoutes(bridge),
  ],
  [
    'treats an address from startup as new if it has been away',
    { ...having(wifi, bridge), atStart: [original, wifi, bridge] },
    followRoutes(wifi),
  ],
  [
    'never rules out the current address',
    { current: wifi, ...having(wifi, bridge), atStart: [original, wifi, bridge], lastAvailable: [wifi, bridge] },
    followRoutes(wifi),
  ],
])('planHost %s', (_, change, plan) => {
  expect(planHost({ ...settled, ...change })).toEqual(plan)
})
