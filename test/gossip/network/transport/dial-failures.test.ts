import { isLeft } from 'fp-ts/lib/Either.js'
import net, { Socket } from 'node:net'
import { HostNames } from '../../../../src/gossip/network/transport/tcp/host-names.js'
import type { DialFailure } from '../../../../src/gossip/network/transport/connections/port.js'
import { dial } from '../../../../src/gossip/network/transport/tcp/dial.js'

afterEach(() => jest.restoreAllMocks())

/**
 * Dials a host name with one address per error code, and returns the failure. Each connection fails with the next code.
 */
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
])("when a host's addresses fail with %j, dial returns %j", async (codes, told) => {
  expect(await failure(codes)).toEqual({ ...told, detail: codes.join('; ') })
})

test("dial tries at most three of a host's addresses", async () => {
  const { detail } = await failure(['E1', 'E2', 'E3', 'E4', 'E5'])
  expect(detail).toBe('E1; E2; E3')
})

test('dial reports a host as refusing connections only if it tried all of its addresses', async () => {
  expect(await failure(Array.from({ length: 3 }, () => 'ECONNREFUSED'))).toMatchObject({ refused: true })
  expect(await failure(Array.from({ length: 4 }, () => 'ECONNREFUSED'))).toMatchObject({ refused: false })
})

test.each(['EMFILE', 'ENFILE', 'ENOBUFS', 'ENOMEM', 'EADDRNOTAVAIL'])(
  'dial treats %s as a local failure ("not-sent")',
  async (code) => {
    expect(await failure([code])).toMatchObject({ kind: 'not-sent' })
  },
)
