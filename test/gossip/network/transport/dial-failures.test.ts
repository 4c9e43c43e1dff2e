import { isLeft } from 'fp-ts/lib/Either.js'
import net, { Socket } from 'node:net'
import { HostNames } from '../../../../src/gossip/network/transport/tcp/host-names.js'
import type { DialFailure } from '../../../../src/gossip/network/transport/connections/port.js'
import { dial } from '../../../../src/gossip/network/transport/tcp/dial.js'

afterEach(() => jest.restoreAllMocks())

/** Dials a name that has one address for each error code. */
const failure = async (codes: readonly string[]): Promise<DialFailure> => {
  const left = [...codes]
  jest.spyOn(net, 'connect').mockImplementation(() => {
    const socket = new Socket()
    const code = left.shift()
    setImmediate(() => socket.destroy(Object.assign(new Error(code), { code })))
    return socket
  })
  const lookup = async (): Promise<string[]> => codes.map((_, i) => `127.0.0.${i + 1}`)
  const names = new HostNames({ lookup, connectTimeoutMs: 60_000 })
  const options = { random: () => 0, connectTimeoutMs: 60_000 }
  const result = await dial({ host: 'peer.test', port: 9000 }, names, options, new AbortController().signal)
  if (isLeft(result)) return result.left
  throw new Error('it connected')
}

test.each([
  [['ECONNREFUSED', 'ECONNREFUSED'], { refused: true, kind: 'unreachable' }],
  [['ECONNREFUSED', 'ETIMEDOUT'], { refused: false, kind: 'unreachable' }],
  [['EMFILE', 'EMFILE'], { refused: false, kind: 'not-sent' }],
  [['EMFILE', 'ETIMEDOUT'], { refused: false, kind: 'unreachable' }],
  [['EMFILE', 'ECONNREFUSED'], { refused: false, kind: 'unreachable' }],
  [['ENETUNREACH', 'ECONNREFUSED'], { refused: true, kind: 'unreachable' }],
  [['EADDRNOTAVAIL', 'ECONNREFUSED'], { refused: false, kind: 'unreachable' }],
])('addresses that fail with %j make the dial fail as %j', async (codes, told) => {
  expect(await failure(codes)).toEqual({ ...told, detail: codes.join('; ') })
})

test('a dial tries at most three addresses of a name', async () => {
  const { detail } = await failure(['E1', 'E2', 'E3', 'E4', 'E5'])
  expect(detail).toBe('E1; E2; E3')
})

test('a name counts as refusing only if all its addresses were tried', async () => {
  expect(await failure(Array.from({ length: 3 }, () => 'ECONNREFUSED'))).toMatchObject({ refused: true })
  expect(await failure(Array.from({ length: 4 }, () => 'ECONNREFUSED'))).toMatchObject({ refused: false })
})

test.each(['EMFILE', 'ENFILE', 'ENOBUFS', 'ENOMEM', 'EADDRNOTAVAIL'])('%s counts as a local failure', async (code) => {
  expect(await failure([code])).toMatchObject({ kind: 'not-sent' })
})
