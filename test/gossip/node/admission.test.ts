import { left, right } from 'fp-ts/lib/Either.js'
import { admitted, isNamed } from '../../../src/gossip/node/runtime/admission.js'
import type { Admit } from '../../../src/gossip/node/options/options.js'
import type { Received } from '../../../src/gossip/network/transport/transport.js'
import { rumor } from '../core/support/scene.js'

const fromB: Received = { from: '10.0.0.2:40000', content: right(rumor('b').message), reply: () => undefined }

test.each([[undefined], [['b']]])(
  'without an "admit" option, a sender is admitted when its certificate names are %j',
  (names) => {
    const received = { ...fromB, names }
    expect(admitted(received)).toBe(received)
  },
)

test('an undecodable message keeps its decoding error, even if "admit" rejects everyone', () => {
  const received: Received = { ...fromB, content: left({ kind: 'not-json', detail: '' }) }
  expect(admitted(received, () => false)).toBe(received)
})

test.each([
  ['10.0.0.2:40000', undefined, { address: '10.0.0.2', names: [] }],
  ['pipe', ['b', 'c'], { address: 'pipe', names: ['b', 'c'] }],
])('"admit" receives the name, address and certificate names of a sender at %s', (from, names, expected) => {
  const admit = jest.fn(() => true)
  const received = { ...fromB, from, names }
  expect(admitted(received, admit)).toBe(received)
  expect(admit).toHaveBeenCalledWith({ name: 'b', ...expected })
})

const notSynchronous =
  ', which failed with TypeError: "admit" must be synchronous, but it returned a promise; return the result directly'

const fail = (): never => {
  throw new Error('no list')
}

test.each<[string, () => unknown, string]>([
  ['returns false', () => false, ''],
  ['returns a truthy value other than true', () => 'yes', ''],
  ['resolves to true', async () => true, notSynchronous],
  ['rejects', async () => fail(), notSynchronous],
  ['throws', fail, ', which failed with Error: no list'],
])('a message is rejected if "admit" %s', (_, admit, hint) => {
  const refusal = { reason: 'admission', expected: 'a node that "admit" accepts', received: 'b' }
  const content = left({ kind: 'not-admitted', detail: `b was rejected by the "admit" option${hint}`, refusal })
  expect(admitted(fromB, admit as Admit)).toEqual({ ...fromB, content })
})

test.each([
  ['no name', []],
  ['c, d', ['c', 'd']],
])(
  'a sender is rejected if its certificate doesn\'t list its name (found: %s), even if "admit" accepts it',
  (issuedFor, names) => {
    const refusal = {
      reason: 'certificate',
      expected: 'a certificate for b',
      received: `the certificate is for ${issuedFor}`,
    }
    const detail = `its name is b, but its certificate is for ${issuedFor}`
    for (const admit of [undefined, () => true]) {
      expect(admitted({ ...fromB, names }, admit).content).toEqual(left({ kind: 'not-admitted', detail, refusal }))
    }
  },
)

test("a refusal truncates the certificate's names to fit 200 characters", () => {
  expect(admitted({ ...fromB, names: ['c'.repeat(500)] })).toHaveProperty(
    'content.left.refusal.received',
    'the certificate is for '.padEnd(200, 'c'),
  )
})

test.each([
  ['A.example.org', 'a.EXAMPLE.org'],
  ['*.example.org', 'web-1.example.org:9000'],
  ['10.0.0.1', '10.0.0.1:9000'],
  ['2001:DB8:0:0:0:0:0:1', '[2001:db8::1]:9000'],
  ['worker:1', 'worker:1'],
])('a certificate for %s matches the peer %s', (issued, peer) => {
  expect(isNamed(peer, ['other', issued])).toBe(true)
})

test.each([
  ['*.example.org', 'a.b.example.org'],
  ['*.example.org', 'example.org'],
  ['*.example.org', 'spiffe://a.example.org'],
  ['spiffe://*.example.org', 'spiffe://a.example.org'],
  ['example.org', 'a.example.org'],
  ['*', 'a'],
  ['*.0.0.1', '10.0.0.1:9000'],
  ['10.0.0.2', '10.0.0.1:9000'],
])("a certificate for %s doesn't match the peer %s", (issued, peer) => {
  expect(isNamed(peer, ['other', issued])).toBe(false)
})

test("a refusal from a rejected sender isn't answered with another refusal", () => {
  const { cluster, sender } = rumor('b').message
  const refusal = { type: 'refusal', cluster, sender, reason: 'cluster', expected: 'one', received: 'other' } as const
  const { content } = admitted({ ...fromB, content: right(refusal) }, () => false)
  expect(content).toEqual(left({ kind: 'not-admitted', detail: expect.any(String) as string }))
})
