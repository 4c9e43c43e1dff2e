import { once } from 'node:events'
import { Agent, get, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { createGossip } from '../../../src/gossip/index.js'
import { cleanUp, closeAll, next } from '../network/transport/sockets.js'
import { sourceFlags } from '../../support/node-flags.js'
import { startNode } from '../../support/processes.js'

const fixture = 'test/gossip/node/fixtures/server.ts'

afterEach(closeAll)

test('on SIGTERM, a server finishes its last request using the cluster, leaves, and exits within a second', async () => {
  const peer = createGossip({ cluster: 'test', name: 'peer' })
  cleanUp(() => peer.stop())
  await peer.start()
  const events: string[] = []
  peer.membership$.subscribe(({ kind }) => events.push(kind))

  const seed = `${peer.address.host}:${peer.address.port}`
  const server = startNode([...sourceFlags, fixture, seed], { cwd: join(__dirname, '../../..'), stderr: 'inherit' })
  cleanUp(() => server.kill('SIGKILL'))
  const port = (await server.prints('\n')).trim()
  await next(peer.peers$, ({ size }) => size === 1)

  const agent = new Agent({ keepAlive: true })
  cleanUp(() => agent.destroy())
  const request = async (path: string): Promise<IncomingMessage> => {
    const [response] = (await once(get({ port, path, agent }), 'response')) as [IncomingMessage]
    return response
  }
  const stream = await request('/members')
  const slow = await request('/slow')
  const streamEnd = text(stream).catch(String)
  server.kill('SIGTERM')

  expect(await text(slow)).toBe('peer')
  expect(await streamEnd).toBe('Error: aborted')
  expect(await server.exited).toEqual({ exitCode: 0 })
  const [, ms] = /^ends (\d+) ms after the last response$/m.exec(server.output) ?? []
  expect(Number(ms)).toBeLessThan(1000)
  expect(events).toEqual(['joined', 'left'])
}, 60_000)
