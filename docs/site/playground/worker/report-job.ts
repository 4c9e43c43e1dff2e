import { createJobs, type JobEvent } from 'grapevine-rx/jobs'
import type { SimulatedCluster } from 'grapevine-rx/testing'
import { timer } from 'rxjs'
import type { Marble } from '../run/frame.js'
import type { Values } from './recording.js'

/**
 * The job's settings. Its name determines where it runs, and this one puts it on the node that the job scene crashes.
 */
export const report = { name: 'report', schedule: '*/10 * * * * *', durationMs: 3000 }

const jobStyles: Record<JobEvent['kind'], Pick<Marble, 'label' | 'tone'>> = {
  started: { label: '›', tone: 'plain' },
  completed: { label: '✓', tone: 'good' },
  failed: { label: '!', tone: 'bad' },
  aborted: { label: '×', tone: 'bad' },
}

/** A job that every node schedules. Keep it in sync with the generated code in test-source.ts. */
export class ReportJob {
  /** The job's events from all nodes. */
  readonly events: Marble[] = []

  constructor(
    private readonly cluster: SimulatedCluster<Values>,
    private readonly nowMs: () => number,
  ) {}

  startOn(name: string): void {
    const jobs = createJobs(this.cluster.gossip(name))
    jobs.schedule(report.name, report.schedule, () => timer(report.durationMs, this.cluster.time(name)))
    jobs.runs$.subscribe(({ kind, attempt }) => {
      this.events.push({ atMs: this.nowMs(), text: `attempt ${attempt} ${kind} on ${name}`, ...jobStyles[kind] })
    })
  }
}
