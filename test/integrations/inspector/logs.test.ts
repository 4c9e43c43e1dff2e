import type { JobStatus } from '../../../src/features/jobs/index.js'
import { EventLog, JobLog } from '../../../src/integrations/inspector/logs.js'

test('EventLog merges a diagnostic into its existing entry if it repeats within two minutes', () => {
  const log = new EventLog()
  for (const at of [0, 120_000, 240_000, 360_001])
    log.addDiagnostic({ kind: 'transport', severity: 'warning', message: 'act' }, at)
  expect(log.all.map(({ at, repeated }) => [at, repeated?.times])).toEqual([
    [0, 3],
    [360_001, undefined],
  ])
})

test('EventLog keeps the latest 300 joins without evicting an older restart event', () => {
  const log = new EventLog()
  const event = { address: { host: 'host', port: 1 }, generation: 1 }
  log.addMembership({ ...event, kind: 'restarted', peer: 'db', at: 0 })
  for (let at = 1; at <= 400; at++) log.addMembership({ ...event, kind: 'joined', peer: `pod-${at}`, at })
  expect([log.all.length, log.all[0]?.peer, log.all[1]?.peer]).toEqual([301, 'db', 'pod-101'])
})

test('JobLog keeps the 200 scheduled jobs and 20 one-time jobs that changed most recently', () => {
  const log = new JobLog()
  const add = (kind: JobStatus['kind'], name: string) =>
    log.add({ kind, name, lastRun: undefined, nextRunAt: undefined })
  for (let i = 0; i < 300; i++) add('schedule', i % 100 === 0 ? 'busy' : `report-${i}`)
  for (let i = 0; i < 300; i++) add('once', `import-${i}`)
  const names = log.all.map(({ name }) => name)
  expect([names.length, names.includes('busy'), names.at(-20)]).toEqual([220, true, 'import-280'])
})
