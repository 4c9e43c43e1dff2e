import type { Diagnostic } from '../../../src/gossip/node/contract/diagnostic.js'
import { createGossip } from '../../../src/gossip/node/gossip.js'
import { nssocketTransport } from '../../../src/gossip/network/transport/tcp/transport.js'
import { closeAll, cleanUp, rawClient } from '../network/transport/sockets.js'
import { withoutPauses } from '../../support/pauses.js'

afterEach(closeAll)

test('a host whose connections are dropped repeatedly for the same reason is reported once', async () => {
  const node = createGossip({ cluster: 'test' }, { transport: nssocketTransport({ maxUnprovenConnections: 1 }) })
  cleanUp(() => node.stop())
  const diagnostics: Diagnostic[] = []
  withoutPauses(node.diagnostics$).subscribe((diagnostic) => diagnostics.push(diagnostic))
  await node.start()
  let older = await rawClient(node.address)
  for (let i = 0; i < 4; i++) {
    const newer = await rawClient(node.address)
    await older.closed
    older = newer
  }
  await new Promise(setImmediate) // the transport reports in a later event loop turn
  expect(diagnostics).toMatchObject([
    {
      kind: 'transport',
      address: expect.stringMatching(/^127\.0\.0\.1:\d+$/) as string,
      message: expect.stringContaining(
        'too-many-connections: more than 1 connections have not yet sent a valid message; find out',
      ) as string,
    },
  ])
})
