// Datagrams to closed ports must not affect those to an open one. Bun fails the next send of a socket with the refusal of an earlier one.
import { udpTransport } from 'grapevine-rx'
import assert from 'node:assert/strict'
import { firstValueFrom, merge, take, toArray } from 'rxjs'

const codec = { maxMessageBytes: 100, encode: JSON.stringify, decode: () => ({ _tag: 'Right', right: {} }) }
const listen = async () => {
  const transport = udpTransport()
  return { transport, address: await transport.listen(codec, { host: '127.0.0.1', port: 0 }) }
}
const [sender, open, closed] = [await listen(), await listen(), await listen()]
await closed.transport.close()

const messages = 20
const outcomes = firstValueFrom(
  merge(open.transport.received$, sender.transport.problems$).pipe(take(messages), toArray()),
)
for (let i = 0; i < messages; i++) {
  for (let j = 0; j < i; j++) sender.transport.send(closed.address, {})
  sender.transport.send(open.address, {})
}
const problems = (await outcomes).filter((outcome) => 'kind' in outcome)
assert.deepEqual(problems, [])
await Promise.all([sender.transport.close(), open.transport.close()])
