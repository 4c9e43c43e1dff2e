import { ioOf, startServers, stopServers } from './servers.js'

beforeEach(startServers)
afterEach(stopServers)

test('a server that does not answer leaves an error and the answers of the others after 5 s', async () => {
  ioOf(1).on('ask', (answer: (value: number) => void) => answer(1))
  ioOf(2).on('ask', () => undefined)
  const [error, answers] = await new Promise<[Error | null, number[]]>((resolve) =>
    ioOf(0).serverSideEmit('ask', (...all: [Error | null, number[]]) => resolve(all)),
  )
  expect([error?.message, answers]).toEqual(['timeout reached: missing 1 responses', [1]])
})
