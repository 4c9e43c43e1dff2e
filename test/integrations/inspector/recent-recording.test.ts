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

describe("the inspector's recording", () => {
  it('covers the last five to ten minutes [slow]', () => {
    const { ada, write } = twoNodes()
    const recording = new RecentRecording(ada, { keys: 'all' })
    for (let minute = 0; minute < 9; minute++) write(`minute ${minute}`, 60_000)
    expect(
      recording.lines
        .join('')
        .match(/(?<=minute )\d/g)
        ?.join(''),
    ).toBe('012345678')
    write('minute 9', 60_000)
    expect(
      recording.lines
        .join('')
        .match(/(?<=minute )\d/g)
        ?.join(''),
    ).toBe('456789')
  })

  it('keeps the latest 4 to 8 MiB of changes from a busy cluster, with no gaps [slow]', () => {
    const { ada, write } = twoNodes()
    const recording = new RecentRecording(ada, { keys: 'all' })
    for (let count = 0; count < 1300; count++) write(String(count).padEnd(8000), 100)
    expect(recording.lines.join('').length).toBeGreaterThan(4 * 2 ** 20)
    expect(recording.lines.join('').length).toBeLessThan(8 * 2 ** 20)
    const counts = recording.lines
      .join('')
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
    expect(marblesOf(recording.lines.join(''))).toBe('bob:7000  -')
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

  it("isn't buffered as a whole for a client that reads slowly [slow]", async () => {
    const { ada } = twoNodes()
    await using inspector = await inspect(ada, { record: { keys: 'all' } })
    for (let count = 0; count < 1000; count++) ada.set('text', String(count).padEnd(8000))
    const writeHead = jest.spyOn(ServerResponse.prototype, 'writeHead')
    const [download] = (await once(get(`${inspector.url}recording`), 'response')) as [IncomingMessage]
    const [response] = writeHead.mock.contexts as ServerResponse[]
    writeHead.mockRestore()
    expect(response!.writableLength).toBeLessThan(2 ** 20)
    expect((await text(download)).match(/"kind":"set"/g)).toHaveLength(1000)
  })

  it('is only enabled by the "record" option, which must list the keys', async () => {
    const { ada } = twoNodes()
    await expect(inspect(ada, { record: {} as never })).rejects.toThrow('option "keys" must be')
    await expect(inspect(ada, { record: { keys: [], maxBytes: 1 } as never })).rejects.toThrow('no option "maxBytes"')
    await using inspector = await inspect(ada)
    expect((await fetch(`${inspector.url}recording`)).status).toBe(404)
  })
})
