import { ConfigError } from 'grapevine-rx'
import { createAdapter } from 'grapevine-rx/socket.io'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { Server } from 'socket.io'

const msgpack: unknown = jest.requireActual('socket.io-msgpack-parser')

test.each([
  ['with the msgpack parser, emitting a Date reports value-converted', msgpack, { at: [new Date(0)] }, ['a Date']],
  ['with the msgpack parser, emitting Infinity reports value-converted', msgpack, { limit: Infinity }, ['Infinity']],
  [
    "with the msgpack parser, emitting JSON and binary data doesn't report value-converted",
    msgpack,
    [1, null, Buffer.from([1])],
    [],
  ],
  ["with the default parser, emitting a Date doesn't report value-converted", undefined, new Date(0), []],
])('%s', (_, parser, value, expected) => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.start('a')
  const messages: string[] = []
  gossip.diagnostics$.subscribe(({ kind, message }) => kind === 'value-converted' && messages.push(message))
  const io = new Server({ adapter: createAdapter(gossip), parser })
  cluster.advanceBy(1000)
  io.emit('x', value)
  io.emit('x', value)
  cluster.advanceBy(10)
  expect(messages).toEqual(expected.map((type) => expect.stringContaining(type) as string))
})

test('the adapter throws a ConfigError for a Socket.IO server older than 4.8', () => {
  const adapter = createAdapter(new SimulatedCluster().start('a'))
  const namespace = { name: '/', server: { _opts: {} } }
  expect(() => adapter(namespace)).toThrow(ConfigError)
})
