import { once } from 'node:events'
import { get, type IncomingMessage, ServerResponse } from 'node:http'
import { text } from 'node:stream/consumers'
import { firstValueFrom } from 'rxjs'
import { inspect } from '../../../src/integrations/inspector/index.js'
import { RecentRecording } from '../../../src/integrations/inspector/recent-recording.js'
import { marblesOf, SimulatedCluster } from '../../../src/tools/testing/index.js'

const twoNodes = () => {
  const cluster = new SimulatedCluster()
  const [ada, bob] = cluster.startMany(['ada', 'bob'])
  cluster.advanceBy(3000)
  const write = (value: string, waitMs = 1000): void => {
    bob.set('text', value)
    cluster.advanceBy(waitMs)
  }
  return { ada, write }
}

const textOf = ({ blocks }: RecentRecording): string => Buffer.concat(blocks).toString()

describe("the inspector's recording", () => {
  it('covers the last five to ten minutes [slow]', () => {
    const { ada, write } = twoNodes()
    const recording = new RecentRecording(ada, { keys: 'all' })
    for (let minute = 0; minute < 9; minute++) write(`minute ${minute}`, 60_000)
    expect(
      textOf(recording)
        .match(/(?<=minute )\d/g)
        ?.join(''),
    ).toBe('012345678')
    write('minute 9', 60_000)
    expect(
      textOf(recording)
        .match(/(?<=minute )\d/g)
        ?.join(''),
    ).toBe('456789')
  })

  it('keeps the latest 4 to 8 MiB of changes from a busy cluster, with no gaps [slow]', () => {
    const { ada, write } = twoNodes()
    const recording = new RecentRecording(ada, { keys: 'all' })
    for (let count = 0; count < 1300; count++) write(String(count).padEnd(8000), 100)
    expect(textOf(recording).length).toBeGreaterThan(4 * 2 ** 20)
    expect(textOf(recording).length).toBeLessThan(8 * 2 ** 20)
    const counts = textOf(recording)
      .match(/(?<="value":")\d+/g)!
      .map(Number)
    expect(counts).toEqual(counts.map((_, index) => 1300 - counts.length + index))
  })

  it('reports a diagnostic if the redact function throws', async () => {
    const { ada, write } = twoNodes()
    const recording = new RecentRecording(ada, { keys: 'all', redact: (value) => decodeURI(value as string) })
    const reported = firstValueFrom(ada.diagnostics$)
    write('%')
    expect((await reported).message).toContain('"record.redact" failed')
    expect(marblesOf(textOf(recording))).toBe('bob:7000  -')
  })

  it('requires the token to download, and stops when the inspector closes', async () => {
    const { ada, write } = twoNodes()
    const token = 'a-token-for-tests'
    const redact = jest.fn(() => 'hidden')
    await using inspector = await inspect(ada, { token, record: { keys: ['text'], redact } })
    write('first')
    expect((await fetch(`${inspector.url}recording`)).status).toBe(401)
    const response = await fetch(`${inspector.url}recording`, { headers: { authorization: `Bearer ${token}` } })
    expect(marblesOf(await response.text())).toContain('bob:7000 text  s')
    await inspector.close()
    write('second')
    expect(redact).toHaveBeenCalledTimes(1)
  })

  it.each([
    ['many lines', (): string => 'text', 'before'],
    ['one long line', (count: number): string => `text:${count}`, 'after'],
  ])("isn't buffered for a client that reads slowly, if it has %s [slow]", async (_, keyOf, startsRecording) => {
    const { ada } = twoNodes()
    await using early = startsRecording === 'before' ? await inspect(ada, { record: { keys: 'all' } }) : undefined
    for (let count = 0; count < 1000; count++) ada.set(keyOf(count), String(count).padEnd(8000))
    await using inspector = early ?? (await inspect(ada, { record: { keys: 'all' } }))
    const writeHead = jest.spyOn(ServerResponse.prototype, 'writeHead')
    const [download] = (await once(get(`${inspector.url}recording`), 'response')) as [IncomingMessage]
    const [response] = writeHead.mock.contexts as ServerResponse[]
    writeHead.mockRestore()
    expect(response!.writableLength).toBeLessThan(2 ** 20)
    expect((await text(download)).match(/"kind":"set"/g)).toHaveLength(1000)
  })

  it('is downloaded intact and with its length, so that a client can tell if it was cut off', async () => {
    const { ada } = twoNodes()
    await using inspector = await inspect(ada, { record: { keys: 'all' } })
    const values = ['🍇'.repeat(2000), 'a🍇'.repeat(1600), 'é'.repeat(4000), '🍇'.repeat(2000), 'ü'.repeat(4000), 'end']
    for (const value of values) ada.set('text', value)
    const response = await fetch(`${inspector.url}recording`)
    const body = await response.text()
    expect(body.match(/(?<="value":")[^"]+/g)).toEqual(values)
    expect(response.headers.get('content-length')).toBe(String(Buffer.byteLength(body)))
  })

  it('is only enabled by the "record" option, which must list the keys', async () => {
    const { ada } = twoNodes()
    await expect(inspect(ada, { record: {} })).rejects.toThrow('option "keys" must be')
    await expect(inspect(ada, { record: { keys: [], maxBytes: 1 } as never })).rejects.toThrow('no option "maxBytes"')
    await using inspector = await inspect(ada)
    expect((await fetch(`${inspector.url}recording`)).status).toBe(404)
  })
})
