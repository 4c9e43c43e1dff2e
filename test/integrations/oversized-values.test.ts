import { ValueError } from 'grapevine-rx'
import { encodePayload } from '../../src/integrations/graphql/payload.js'
import { writePacket } from '../../src/integrations/nestjs/microservices/broker.js'
import { sharedGraph } from '../support/oversized.js'

test('the GraphQL adapter refuses an oversized payload without serializing it whole [slow]', () => {
  expect(() => encodePayload(sharedGraph(100_000))).toThrow(ValueError)
})

test('the NestJS transport refuses an oversized packet without serializing it whole', () => {
  expect(() => writePacket('plan', sharedGraph(500), 8192)).toThrow(ValueError)
})
