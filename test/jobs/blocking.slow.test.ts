import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createGossip } from 'grapevine-rx'
import { createJobs } from 'grapevine-rx/jobs'
import { filter, firstValueFrom } from 'rxjs'
import { sourceFlags } from '../support/node-flags.js'

test('a node waits for a real process that its job blocks, and repeats the run when that process is killed', async () => {
  const gossip = createGossip({ cluster: 'jobs' })
  const jobs = createJobs(gossip)
  await gossip.start()
  const seed = `127.0.0.1:${gossip.address.port}`
  const child = spawn(process.execPath, [...sourceFlags, 'test/jobs/blocking-process.ts', seed])
  try {
    await once(child.stdout, 'data')
    const work = jest.fn()
    const ended = jobs.once('export', work)
    const { message } = await firstValueFrom(gossip.diagnostics$.pipe(filter(({ kind }) => kind.startsWith('job-'))))
    expect([message, work.mock.calls]).toEqual([
      expect.stringMatching(/^blocked is silent, but its process exists/),
      [],
    ])
    child.kill('SIGKILL')
    await ended
    expect(work.mock.calls).toMatchObject([[{ attempt: 2 }]])
  } finally {
    child.kill('SIGKILL')
    await gossip.stop()
  }
}, 45_000)
