import { once } from 'node:events'
import { filter } from 'rxjs'
import { heardBy, listeningUdp, rawUdp } from './datagrams.js'
import { message } from './messages.js'
import { closeAll, next, several } from './sockets.js'
import type { DigestMessage, Message } from '../../../src/core/protocol/message.js'
import { AddressValidation } from '../../../src/network/transport/udp/address-validation.js'

afterEach(closeAll)

const question = JSON.stringify(message(1))

/** An answer that is many times as long as the question. */
const longAnswer = (): Message => {
  const { cluster, sender } = message(1) as DigestMessage
  const rows = Array.from({ length: 300 }, (_, i) => ({
    ...{
      name: `peer-${i}`,
      generation: 1,
      heartbeat: 1,
      maxVersion: 0,
      gcVersion: 0,
      status: 'alive' as const,
      ageMs: 0,
    },
  }))
  return { type: 'reply', cluster, sender, exchange: 1, rows, deltas: [] }
}

test('an address that sends nothing but a question gets less than three times its bytes', async () => {
  const node = await listeningUdp()
  node.transport.received$.subscribe(({ reply }) => reply(longAnswer()))
  const { socket } = await rawUdp()
  let bytes = 0
  socket.on('message', (datagram) => (bytes += datagram.length))
  for (let i = 0; i < 20; i++) {
    const heard = once(socket, 'message')
    socket.send(question, node.address.port, node.address.host)
    await heard
  }
  expect(bytes).toBeLessThan(3 * 20 * question.length)
})

test('an address that returns the challenge gets the answer, and later ones at once', async () => {
  const node = await listeningUdp()
  node.transport.received$.subscribe(({ reply }) => reply(longAnswer()))
  const { socket } = await rawUdp()
  const send = (text: string): void => socket.send(text, node.address.port, node.address.host)
  const answers$ = heardBy(socket).pipe(filter((text) => text.length > 1000))
  const challenge = next(heardBy(socket))
  send(question)
  const token = (await challenge).slice(2)
  const answer = next(answers$)
  send('\n!0000000000000000')
  send(`\n!${token}`)
  await answer
  const second = next(heardBy(socket))
  send(question)
  expect((await second).length).toBeGreaterThan(1000)
})

test('a new route is another source port, over which the answer comes, too', async () => {
  const a = await listeningUdp()
  const b = await listeningUdp()
  b.transport.received$.subscribe(({ reply }) => reply(longAnswer()))
  const ports = new Set<string>()
  for (let i = 0; i < 3; i++) {
    const arrived = next(b.transport.received$)
    const answered = next(a.transport.received$)
    a.transport.send(b.address, message(i), 'new')
    ports.add((await arrived).from)
    expect((await answered).content).toMatchObject({ right: { type: 'reply' } })
  }
  expect(ports.size).toBe(3)
  expect(ports).not.toContain(`127.0.0.1:${a.address.port}`)
})

test.each(['?', question])('several answers and the challenge together stay within the limit', async (sent) => {
  const node = await listeningUdp({ refusalWaitMs: 0 })
  const { socket, address } = await rawUdp()
  let bytes = 0
  const last = JSON.stringify(message(2))
  heardBy(socket).subscribe((text) => (bytes += text === last ? 0 : text.length))
  socket.send(sent, node.address.port, node.address.host)
  const { reply } = await next(node.transport.received$)
  for (let i = 0; i < 5; i++) reply(message(1))
  node.transport.send(address, message(2))
  await next(heardBy(socket), (text) => text === last)
  expect(bytes).toBeLessThanOrEqual(3 * sent.length)
})

test('two answers that wait for the same proof both arrive', async () => {
  const [a, b] = [await listeningUdp(), await listeningUdp()]
  b.transport.received$.subscribe(({ reply }) => reply(longAnswer()))
  for (const exchange of [1, 2]) a.transport.send(b.address, message(exchange))
  expect(await several(a.transport.received$, 2)).toHaveLength(2)
})

test('an answer whose challenge was lost does not leave with a much later proof', () => {
  const now = jest.spyOn(performance, 'now').mockReturnValue(0)
  const validation = new AddressValidation()
  const sent: string[] = []
  const send = (datagram: Uint8Array): number => sent.push(Buffer.from(datagram).toString().trimEnd())
  validation.limit('peer:1', 10, send)(Buffer.from('old'.padEnd(100)))
  now.mockReturnValue(5000)
  validation.limit('peer:1', 10, send)(Buffer.from('new'.padEnd(100)))
  validation.receive(Buffer.from(sent[1]!.replace('?', '!')), 'peer:1', send)
  now.mockRestore()
  expect(sent.slice(2)).toEqual(['new'])
})
