import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { sourceFlags } from '../../support/node-flags.js'
import { killProcesses, startNode } from '../../support/processes.js'

const responses: IncomingMessage[] = []
afterEach(async () => {
  for (const response of responses.splice(0)) response.destroy()
  await killProcesses()
})

const startInspector = async (keyCount: number) => {
  const script = join(__dirname, 'fixtures/busy-inspector.ts')
  const server = startNode(['--max-old-space-size=256', ...sourceFlags, script, `${keyCount}`])
  await server.prints('http://')
  const url = /http:\S+/.exec(server.output)![0]
  /** Opens `/events`, but doesn't read it. */
  const connect = async (): Promise<IncomingMessage> => {
    const [response] = (await once(get(`${url}events`), 'response')) as [IncomingMessage]
    responses.push(response.on('error', () => {}))
    return response
  }
  return { server, url, connect }
}

/** Reads a response until it has contained `text`. Rejects if it's cut off first. */
const readUntil = async (response: IncomingMessage, text: string): Promise<void> => {
  let recent = ''
  for await (const chunk of response.iterator({ destroyOnReturn: false })) {
    recent = recent.slice(-text.length) + String(chunk)
    if (recent.includes(text)) return
  }
  throw new Error(`the stream ended without ${text}`)
}

test('with a 256 MB heap, 20 clients can stall during a 20 MB snapshot and still get all of it', async () => {
  const { connect } = await startInspector(5000)
  const stalled = await Promise.all(Array.from({ length: 20 }, connect))
  const lastKey = '"key-999"'
  await readUntil(await connect(), lastKey)
  await expect(Promise.all(stalled.map((response) => readUntil(response, lastKey)))).resolves.toHaveLength(20)
}, 120_000)

test('with a 256 MB heap, 20 stalled clients affect neither the process nor a client that keeps reading', async () => {
  const { server, url, connect } = await startInspector(0)
  await Promise.all(Array.from({ length: 20 }, connect))
  const healthy = await connect()
  server.child.stdin!.write('the end\n')
  await readUntil(healthy, 'the end')
  expect((await fetch(`${url}health/live`)).status).toBe(200)
}, 120_000)
