import { join } from 'node:path'
import { execa } from 'execa'
import { firstValueFrom } from 'rxjs'
import { createSharedMap } from '../../../src/features/shared-map/index.js'
import { createGossip } from '../../../src/gossip/index.js'
import { ofKind } from '../../../src/lib/pure/operators.js'
import { sourceFlags } from '../../support/node-flags.js'

test('a process whose timer keeps writing during leave() says goodbye, and loses no accepted write', async () => {
  const gossip = createGossip({ cluster: 'late-writes', port: 0 })
  const map = createSharedMap(gossip, 'progress')
  await gossip.start()
  try {
    const end = firstValueFrom(gossip.membership$.pipe(ofKind('left', 'failed')), { defaultValue: undefined })
    const script = [join(__dirname, 'fixtures/leaver.ts'), `127.0.0.1:${gossip.address.port}`]
    const { stdout, stderr } = await execa(process.execPath, [...sourceFlags, ...script])
    expect([(await end)?.kind, stdout]).toEqual(['left', `accepted ${Number(map.get('count'))}`])
    expect(stderr).toContain('write-refused')
  } finally {
    await gossip.stop()
  }
}, 60_000)
