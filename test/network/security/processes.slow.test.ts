import { fork } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { from, lastValueFrom, mergeMap, reduce } from 'rxjs'
import type { Encoded } from '../../../src/core/protocol/codec.js'
import { generateKey } from '../../../src/network/security/key.js'
import { toLine } from '../../../src/network/transport/tcp/gossip-connection.js'
import { jsonCodec } from '../../../src/network/wire/codec.js'
import { message } from '../transport/messages.js'
import { cleanUp, closeAll } from '../transport/sockets.js'
import type { Report } from './target-process.js'

afterEach(closeAll)

// Addresses that no other test uses, so that a port stays free during a restart.
const [host, attackerHost] = ['127.0.30.1', '127.0.30.2']
const common = {
  cluster: message(0).cluster,
  host,
  encryptionKeys: [generateKey()],
}
const json = jsonCodec()

/**
 * Delivers messages to a port, and returns the number of bytes that came back. It opens one connection for each message, because a node
 * closes it after an invalid one.
 */
const attack = (port: number, messages: readonly Encoded[]): Promise<number> => {
  const deliver = (message: Encoded) =>
    new Promise<number>((resolve) => {
      const socket = connect({ host, port, localAddress: attackerHost }).resume()
      // The node should close first where it can. Otherwise each connection blocks a local port for a minute.
      socket.setTimeout(500, () => socket.end()).write(`${toLine(message)}\n`)
      socket.on('error', () => undefined).on('close', () => resolve(socket.bytesRead))
    })
  return lastValueFrom(
    from(messages).pipe(
      mergeMap(deliver, 200),
      reduce((sum, bytes) => sum + bytes, 0),
    ),
  )
}

describe('processes with a key', () => {
  const start = async (options: object) => {
    const args = [JSON.stringify({ ...common, ...options })]
    const child = fork('test/network/security/target-process.ts', args, { execArgv: ['--import', 'tsx'] })
    cleanUp(() => child.kill('SIGKILL'))
    const report = async (): Promise<Report> => {
      child.send('report')
      return (await once(child, 'message'))[0] as Report
    }
    const knows = async (...peers: string[]): Promise<void> => {
      while ((await report()).peers.join() !== peers.join()) await delay(20)
    }
    const kill = async (): Promise<void> => {
      child.kill('SIGKILL')
      await once(child, 'exit')
    }
    return { port: (await report()).port, report, knows, kill }
  }

  const startPair = async () => {
    const a = await start({ name: 'a' })
    const seeds = [`${host}:${a.port}`]
    const b = await start({ name: 'b', seeds })
    await Promise.all([a.knows('b'), b.knows('a')])
    const sent = [...(await a.report()).sent, ...(await b.report()).sent]
    return { a, b, seeds, recording: sent.map((text) => Buffer.from(text, 'base64')) }
  }

  test('neither answer nor report a recording, before and after a restart', async () => {
    const { a, b, recording } = await startPair()
    expect(recording.length).toBeGreaterThan(4)
    for (const node of [a, b]) {
      const { events } = await node.report()
      expect(await attack(node.port, recording)).toBe(0)
      expect(await node.report()).toMatchObject({ events })
    }
    await Promise.all([a.kill(), b.kill()])
    const restarted = await start({ name: 'a', port: a.port })
    const { events } = await restarted.report()
    expect(await attack(restarted.port, recording)).toBe(0)
    expect(await restarted.report()).toMatchObject({ peers: [], events })
  }, 60_000)

  test('stay a cluster under 20,000 invented peers, garbage and changed messages, and admit a newcomer', async () => {
    const { a, b, seeds, recording } = await startPair()
    const invented = (i: number) => ({ ...message(i).sender, name: `invented-${i}` })
    const announcements = Array.from({ length: 20_000 }, (_, i) => json.encode({ ...message(i), sender: invented(i) }))
    const changed = recording.map((bytes) => bytes.map((byte, i) => (i === 30 ? byte ^ 1 : byte)))
    expect(await attack(a.port, changed)).toBe(0)
    const flood = attack(a.port, [...announcements, ...Array.from({ length: 1000 }, () => randomBytes(200))])
    const [c] = await Promise.all([start({ name: 'c', seeds }), flood])
    await Promise.all([a.knows('b', 'c'), b.knows('a', 'c'), c.knows('a', 'b')])
    for (const node of [a, b]) {
      const { events } = await node.report()
      expect(events.filter((kind) => ['joined', 'failed', 'restarted'].includes(kind))).toEqual(['joined', 'joined'])
    }
  }, 120_000)
})
