import { ValueError } from 'grapevine-rx'
import { encodePayload } from '../../src/integrations/graphql/payload.js'
import { sharedGraph } from '../support/oversized.js'

test('the GraphQL adapter refuses an oversized payload without serializing it whole [slow]', () => {
  expect(() => encodePayload(sharedGraph(100_000))).toThrow(ValueError)
})
