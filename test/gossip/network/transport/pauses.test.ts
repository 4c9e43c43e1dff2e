import { lineOf, message } from './messages.js'
import { closeAll, listening, rawServer } from './sockets.js'

afterEach(closeAll)

/** Blocks the process, so no timers fire and no data is read. */
const standStill = (ms: number): void => {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
}

/** Lets pending work reach the OS without advancing the event loop. */
const handedOver = async (): Promise<void> => {
  for (let i = 0; i < 32; i++) await new Promise<void>((resolve) => process.nextTick(resolve))
}

describe('a process pause longer than a timeout', () => {
  test("doesn't fail a connection that the OS has already established", async () => {
    const server = await rawServer()
    const node = await listening({ connectTimeoutMs: 20 })
    const problems: unknown[] = []
    node.transport.problems$.subscribe((problem) => problems.push(problem))
    node.transport.send(server.address, message(1))
    await handedOver()
    standStill(40)
    await node.transport.close()
    expect(problems).toEqual([])
    expect(await server.accepted[0]?.heard).toBe(lineOf(message(1)))
  })

  test("doesn't lose a message sent just before close()", async () => {
    const server = await rawServer()
    const node = await listening()
    node.transport.send(server.address, message(1))
    await handedOver()
    const closed = node.transport.close(20)
    standStill(40)
    await closed
    await server.connections(1)
    expect(await server.accepted[0]!.heard).toBe(lineOf(message(1)))
  })
})
