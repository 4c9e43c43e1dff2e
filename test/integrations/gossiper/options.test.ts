import { gossipOptionsOf } from '../../../src/integrations/gossiper/options.js'

test("an undefined option keeps the Gossiper's own default", () => {
  const unset = { cluster: undefined as never, limits: { maxEntryBytes: undefined }, tuning: { fanout: undefined } }
  expect(gossipOptionsOf({ port: 7820, ...unset })).toEqual(gossipOptionsOf({ port: 7820 }))
})
