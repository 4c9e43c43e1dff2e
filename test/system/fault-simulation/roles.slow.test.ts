import { jsonSizes } from '../../../src/gossip/network/wire/peer-state.js'
import { drawSimulation, runSimulation } from './simulation/index.js'
import { variantWithRoles } from './simulation/roles.js'

// This simulation has seven nodes and small messages, so many of its replies are full.
const simulation = variantWithRoles(drawSimulation(14))

afterEach(() => jest.restoreAllMocks())

test('a fault simulation whose nodes have roles and zones has no violations', () => {
  expect(runSimulation(simulation).violations).toEqual([])
})

test("the message size checker notices if roles and zones don't count toward a delta's size", () => {
  const { deltaHeader } = jsonSizes
  jest.spyOn(jsonSizes, 'deltaHeader').mockImplementation(({ name, address }) => deltaHeader({ name, address }))
  expect(runSimulation(simulation).violations[0]).toMatchObject({ rule: 'messages fit' })
})
