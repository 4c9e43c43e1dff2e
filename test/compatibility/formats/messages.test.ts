import type { Diagnostic } from 'grapevine-rx'
import type { Envelope } from '../../../src/features/messages/delivery/envelope.js'
import { encode, envelopesIn, frameOf } from '../../../src/features/messages/delivery/frame.js'
import {
  endpointKey,
  messagesFormat,
  readEndpointRegistration,
  topicKey,
} from '../../../src/features/messages/delivery/registration.js'
import { attach, outcomeOf, startThree } from '../../features/messages/simulated.js'
import { goldenExamples } from './golden.js'

const golden = goldenExamples(messagesFormat)

const envelopes: { readonly [Kind in Envelope['kind']]: Envelope & { kind: Kind } } = {
  hello: { kind: 'hello', from: 'e1', to: 'e2', queueId: 1, host: '10.0.0.1', port: 7000 },
  ack: { kind: 'ack', number: 4 },
  skip: { kind: 'skip', number: 9, messagesBefore: 5, broadcastsBefore: 2 },
  message: { kind: 'message', topic: 'chat', body: { value: 'é' } },
  broadcast: { kind: 'broadcast', topic: 'chat', body: {} },
  request: { kind: 'request', id: 7, topic: 'price', body: { value: 'tea', headers: { tenant: 'x' } }, timeoutMs: 500 },
  stream: { kind: 'stream', id: 8, topic: 'ticks', body: { value: null }, timeoutMs: undefined },
  next: { kind: 'next', id: 7, body: { value: 4.5 } },
  complete: { kind: 'complete', id: 8 },
  error: {
    kind: 'error',
    id: 7,
    code: 'HANDLER_FAILED',
    detail: 'sold out',
    hasRun: true,
    body: { value: { name: 'Error', message: 'sold out' } },
  },
  cancel: { kind: 'cancel', id: 7 },
  check: { kind: 'check', id: 8 },
  running: { kind: 'running', id: 8 },
  reset: { kind: 'reset', lastId: 6 },
}

describe('the messages format', () => {
  const patientHello = { ...envelopes.hello, acceptsLateAcks: true }
  test.each(Object.entries({ ...envelopes, 'hello that accepts late acks': patientHello }))(
    'matches the golden %s envelope, for both encoding and decoding',
    (kind, envelope) => {
      expect(String(frameOf([encode(envelope)]))).toBe(golden[kind])
      expect(envelopesIn(Buffer.from(golden[kind] as string))).toEqual([envelope])
    },
  )

  test('matches the golden request for an ack, for both encoding and decoding', () => {
    expect(String(frameOf([]))).toBe(golden['request for an ack'])
    expect(envelopesIn(Buffer.from(golden['request for an ack'] as string))).toEqual([])
  })

  test('matches the golden frame with binary parts, for both encoding and decoding', () => {
    const parts = [Buffer.from('ab'), Buffer.from('c')]
    const end = { kind: 'complete', id: 3 } as const
    const frame = frameOf([
      encode({ kind: 'next', id: 3, body: { value: ['m', 'm'] } }, { placeholder: 'm', parts }),
      encode(end),
    ])
    expect(String(frame)).toBe(golden['binary parts'])
    expect(envelopesIn(frame)).toEqual([{ kind: 'next', id: 3, body: { value: parts } }, end])
  })

  test('matches the golden endpoint registration and keys', () => {
    const { cluster } = startThree()
    cluster.start('d')
    attach(cluster, 'd')
    const written = cluster.gossip('d').namespace('messages').get('endpoint') as object
    expect({ ...written, endpointId: 'e1' }).toEqual(golden['a registration'])
    expect(readEndpointRegistration(golden['a registration'])).toEqual(golden['a registration'])
    expect([endpointKey, topicKey('price')]).toEqual(golden['the keys of a node that answers a topic'])
  })
})

describe.each([
  [
    'a newer messages format',
    { format: 2, endpointId: 'later', isClosed: false },
    /version 2 of the "messages" format.* version 1/,
  ],
  ['a malformed registration', { format: 1, endpoint: 7 }, /version 1 .* does not match this release's definition/],
])('a peer with %s', (_, registration, explanation) => {
  const startPeer = () => {
    const three = startThree()
    const { cluster } = three
    const reports: Diagnostic[] = []
    cluster.gossip('a').diagnostics$.subscribe((one) => reports.push(one))
    const peer = cluster.start('d')
    peer.namespace('messages').set('endpoint', registration)
    peer.namespace('messages').set('answers/price', true)
    return { ...three, peer: peer.name, reports }
  }
  const explained = expect.stringMatching(explanation) as string

  test('is listed in peers$, but triggers an unknown-format diagnostic and a gap report', () => {
    const { cluster, a, peer, reports } = startPeer()
    cluster.advanceBy(3000)
    expect(outcomeOf(a.peers$)[0]).toContain(peer)
    expect(reports).toMatchObject([{ kind: 'unknown-format', peer, message: explained }])
    expect(a.received).toEqual([{ peer, count: undefined }])
  })

  test.each([0, 3000])('makes requests and sends to it fail as incompatible, %i ms after it starts', (ms) => {
    const { cluster, a, peer } = startPeer()
    cluster.advanceBy(ms)
    const error = jest.fn()
    a.request(peer, 'price').subscribe({ error })
    a.send(peer, 'x')
    cluster.advanceBy(2000)
    expect(error.mock.calls).toMatchObject([[{ code: 'INCOMPATIBLE', isRetrySafe: true, message: explained }]])
    expect(a.lost).toMatchObject([{ peer, reason: 'invalid', detail: explained }])
  })

  test('is not chosen by requestAny', () => {
    const { cluster, a, b } = startPeer()
    b.answer('price', () => 1)
    cluster.advanceBy(3000)
    const outcomes = [outcomeOf(a.requestAny('price')), outcomeOf(a.requestAny('price'))]
    cluster.advanceBy(100)
    expect(outcomes).toEqual([[1], [1]])
  })
})
