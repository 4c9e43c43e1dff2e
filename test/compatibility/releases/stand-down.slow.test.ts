import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createGossip } from 'grapevine-rx'
import { firstValueFrom, ReplaySubject, skip } from 'rxjs'
import { nssocketFlags } from '../../support/node-flags.js'
import { forkNode } from '../../support/processes.js'
import { buildApplication, extractRelease, oldestCompatibleRelease, root } from './builds.js'

test('the oldest compatible release sees a stand-down begin and end, and a drain during one as final', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-releases-'))
  const bundle = join(folder, 'watcher.cjs')
  await using gossip = createGossip({ cluster: 'releases', name: 'new', port: 0, pauseToleranceMs: 60_000 })
  await gossip.start()
  extractRelease(oldestCompatibleRelease, join(folder, 'previous'))
  await buildApplication(join(folder, 'previous'), bundle, [], 'watcher')
  await gossip.ready()
  const old = forkNode(bundle, [`127.0.0.1:${gossip.address.port}`], {
    nodeOptions: nssocketFlags,
    env: { ...process.env, NODE_PATH: join(root, 'node_modules') },
    stdio: 'pipe',
  })
  const views = new ReplaySubject<unknown>(Infinity)
  old.child.on('message', (view) => views.next(view))
  let count = 0
  const expectNext = async (view: string): Promise<void> =>
    expect(await firstValueFrom(views.pipe(skip(count++)))).toBe(view)
  try {
    await expectNext('alive, owns keys')
    const first = gossip.standDown('maintenance')
    await expectNext('draining, owns no keys')
    first.unsubscribe()
    await expectNext('alive, owns keys')
    const second = gossip.standDown('database')
    await expectNext('draining, owns no keys')
    await gossip.drain()
    second.unsubscribe()
    gossip.set('load', 1)
    await expectNext('update of load')
    await gossip.leave()
    await expectNext('left')
  } finally {
    await old.end('SIGKILL')
    rmSync(folder, { recursive: true })
  }
}, 120_000)
