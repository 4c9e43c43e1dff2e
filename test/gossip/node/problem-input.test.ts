import { problemInput } from '../../../src/gossip/node/runtime/driver.js'
import type { TransportProblem } from '../../../src/gossip/network/transport/transport.js'

const problem = (kind: TransportProblem['kind'], refused = false): TransportProblem => ({
  kind,
  address: 'b:9000',
  outbound: true,
  refused,
  detail: 'so it was',
})

test('problemInput turns an unreachable address into a failure detector input', () => {
  const input = { kind: 'unreachable', address: 'b:9000', detail: 'so it was', isClosed: true }
  expect(problemInput(problem('unreachable', true))).toEqual(input)
})

test("problemInput doesn't count a local send failure against the peer", () => {
  expect(problemInput(problem('not-sent'))).toEqual({ kind: 'unsent', address: 'b:9000', detail: 'so it was' })
})

test.each(['slow-reader', 'oversized', 'stalled', 'too-many-connections', 'socket-error'] as const)(
  'problemInput turns a %s problem into a diagnostic with details and advice',
  (kind) => {
    expect(problemInput(problem(kind))).toEqual({
      kind: 'reported',
      diagnostic: {
        kind: 'transport',
        address: 'b:9000',
        message: expect.stringMatching(new RegExp(`^b:9000: ${kind}: so it was; [a-z].{10,}[^.]$`)) as string,
      },
    })
  },
)

test.each([
  ['write EPIPE', /EPIPE; the other side dropped the connection, .* paused/],
  ['read ECONNRESET', /ECONNRESET; the other side dropped the connection, .* paused/],
  ['read EHOSTUNREACH', /EHOSTUNREACH; check the network$/],
])('problemInput names the likely cause of the socket error "%s"', (detail, advice) => {
  expect(problemInput({ ...problem('socket-error'), detail })).toMatchObject({
    diagnostic: { message: expect.stringMatching(advice) as string },
  })
})

test('problemInput groups inbound problems by host, because the port varies', () => {
  expect(problemInput({ ...problem('stalled'), address: '[fd00::2]:41000', outbound: false })).toMatchObject({
    diagnostic: { address: '[fd00::2]:41000' },
    about: '[fd00::2]',
  })
})
