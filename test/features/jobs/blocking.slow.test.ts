import { createGossip } from 'grapevine-rx'
import { createJobs } from 'grapevine-rx/jobs'
import { sourceFlags } from '../../support/node-flags.js'
import { startNode } from '../../support/processes.js'

test('a node tells a real process that its job blocks from a dead one, and does not repeat the run', async () => {
  const gossip = createGossip({ cluster: 'jobs' })
  const jobs = createJobs(gossip)
  await gossip.start()
  const seed = `127.0.0.1:${gossip.address.port}`
  const child = startNode([...sourceFlags, 'test/features/jobs/blocking-process.ts', seed], { stderr: 'inherit' })
  try {
    await child.prints(/\S/)
    const work = jest.fn()
    const ended = jobs.once('export', work, { timeoutMs: 2000 })
    await expect(ended).rejects.toThrow('blocked was unresponsive for longer than "timeoutMs"')
    expect(work).not.toHaveBeenCalled()
  } finally {
    child.kill('SIGKILL')
    await gossip.stop()
  }
}, 45_000)
