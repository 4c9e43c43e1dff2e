import dgram from 'node:dgram'
import { PortChecks } from '../../../src/network/transport/udp/port-checks.js'
import { portCheckAt, rawUdp } from './datagrams.js'
import { closeAll } from './sockets.js'

afterEach(async () => {
  jest.restoreAllMocks()
  await closeAll()
})

/** Checks a port that is open and silent. */
const check = async (waitMs: number): Promise<{ socket: dgram.Socket; closed: Promise<void>; refused: string[] }> => {
  const { address, socket: silent } = await rawUdp()
  const created = jest.spyOn(dgram, 'createSocket')
  const refused: string[] = []
  new PortChecks(waitMs, (told) => refused.push(told)).asked(address.host, address.port, 'peer.test:9000')
  await portCheckAt(silent)
  const socket = created.mock.results[0]!.value as dgram.Socket
  return { socket, closed: new Promise((resolve) => socket.once('close', resolve)), refused }
}

test('a quick reply prevents the port check', async () => {
  const [quick, silent] = [await rawUdp(), await rawUdp()]
  const created = jest.spyOn(dgram, 'createSocket')
  const checks = new PortChecks(1000, () => undefined)
  for (const { address } of [quick, silent]) checks.asked(address.host, address.port, 'peer.test:9000')
  checks.answered(quick.address.host, quick.address.port)
  await portCheckAt(silent.socket)
  checks.close()
  expect(created).toHaveBeenCalledTimes(1)
})

test('a port check without a refusal ends after refusalWaitMs', async () => {
  const { closed, refused } = await check(200)
  await closed
  expect(refused).toEqual([])
})

test.each([
  ['ECONNREFUSED', ['peer.test:9000']],
  ['EHOSTUNREACH', []],
])('a port check that fails with %s ends, and reports %j', async (code, told) => {
  const { socket, closed, refused } = await check(1_000_000)
  socket.emit('error', Object.assign(new Error(code), { code }))
  await closed
  expect(refused).toEqual(told)
})
