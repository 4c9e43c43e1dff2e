import { createGossip } from 'grapevine-rx'
import { createJobs } from 'grapevine-rx/jobs'
import { sourceFlags } from '../../support/node-flags.js'
import { startNode } from '../../support/processes.js'

test("if a run blocks a real process, the job times out and isn't repeated as it would be after a crash", async () => {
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
