import { type AddressFacts, hostOnRoute, type MovePlan, planMove } from '../../../src/gossip/node/peering/next-host.js'

const ethernet = '192.168.1.7'
const wifi = '192.168.1.8'
const hotspot = '10.42.0.1'
const bridge = '172.18.0.1'
const peer = '192.168.1.1'

/** A node that started on Ethernet, on a machine that also runs Docker. */
const atStart: AddressFacts = {
  current: ethernet,
  original: ethernet,
  advertised: new Set([ethernet]),
  available: [ethernet, bridge],
  lastAvailable: [ethernet, bridge],
  peers: [peer],
}
const movedToWifi = { current: wifi, advertised: new Set([ethernet, wifi]) }

const stay: MovePlan = { kind: 'stay' }
const moveTo = (host: string): MovePlan => ({ kind: 'move', host })
const checkRoutes = (...candidates: string[]): MovePlan => ({ kind: 'check-routes', peers: [peer], candidates })

test.each<[string, Partial<AddressFacts>, MovePlan]>([
  ['keeps the original address while the machine has it', { available: [ethernet, wifi, bridge] }, stay],
  ["keeps a later address while it's the only one", { ...movedToWifi, available: [wifi], lastAvailable: [wifi] }, stay],
  ['keeps the address if the machine has none', { available: [] }, stay],
  ["moves to the only address if it's new", { available: [wifi] }, moveTo(wifi)],
  ["checks the routes if the only address left isn't new", { available: [bridge] }, checkRoutes(bridge)],
  ['moves to the only address left if there are no peers', { available: [bridge], peers: [] }, moveTo(bridge)],
  [
    'moves to the only address left if all peers are on this machine',
    { available: [bridge], peers: ['127.0.0.1', ethernet, bridge] },
    moveTo(bridge),
  ],
  [
    'only checks the routes to remote peers',
    { available: [bridge], peers: ['127.0.0.1', ethernet, peer] },
    checkRoutes(bridge),
  ],
  ['considers only the new address if several are left', { available: [wifi, bridge] }, checkRoutes(wifi)],
  ['keeps the address if several are left and there are no peers', { available: [wifi, bridge], peers: [] }, stay],
  [
    'waits out an outage if several addresses are left and none is new',
    { available: [hotspot, bridge], lastAvailable: [ethernet, hotspot, bridge] },
    stay,
  ],
  [
    'considers a previously advertised address if several are left',
    { ...movedToWifi, available: [ethernet, bridge], lastAvailable: [ethernet, wifi, bridge] },
    checkRoutes(ethernet),
  ],
  [
    'keeps checking the routes after a move, while the machine has several addresses',
    { ...movedToWifi, available: [wifi, bridge], lastAvailable: [wifi, bridge] },
    checkRoutes(wifi, bridge),
  ],
])('planMove %s', (_, change, plan) => {
  expect(planMove({ ...atStart, ...change })).toEqual(plan)
})

test.each([
  ['picks the candidate that the routes use', [wifi, wifi], wifi],
  ['ignores a route from an address that is not a candidate', [bridge, wifi], wifi],
  ['picks nothing if there is no route', [], undefined],
  ['picks nothing if the routes use no candidate', [bridge], undefined],
  ['picks nothing if the routes use several candidates', [wifi, hotspot], undefined],
  ['picks nothing while a route still uses the current address', [ethernet, wifi], undefined],
])('hostOnRoute %s', (_, sources, host) => {
  expect(hostOnRoute(ethernet, [wifi, hotspot], sources)).toBe(host)
})
