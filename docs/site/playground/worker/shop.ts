import { createEntities, type EntityError } from 'grapevine-rx/entities'
import { createJobs, type JobEvent } from 'grapevine-rx/jobs'
import type { Store } from 'grapevine-rx/storage'
import { memoryStore, type SimulatedCluster } from 'grapevine-rx/testing'
import { timer } from 'rxjs'
import type { Marble } from '../run/frame.js'
import type { Values } from './recording.js'

/** With these names, one node both runs the job and owns the entity in the scene, so a single crash hits both. */
export const report = { name: 'report', schedule: '*/10 * * * * *', durationMs: 3000 }
export const showId = 'faust'

const jobStyles: Record<JobEvent['kind'], Pick<Marble, 'label' | 'tone'>> = {
  started: { label: '›', tone: 'plain' },
  completed: { label: '✓', tone: 'good' },
  failed: { label: '!', tone: 'bad' },
  aborted: { label: '×', tone: 'bad' },
}

const createShows = (cluster: SimulatedCluster<Values>, name: string, store: Store) =>
  createEntities(cluster.gossip(name), 'show', {
    store,
    initial: 0,
    commands: { buy: (sold) => ({ state: sold + 1, reply: sold + 1 }) },
  })

/** An application on all nodes: an entity sells the seats of a show, and a job writes a report. test-source.ts has it as text. */
export class Shop {
  /** The events of the job on all nodes. */
  readonly jobEvents: Marble[] = []
  /** The result of each `buy`. */
  readonly replies: Marble[] = []
  /** Stands in for a database that all nodes can reach. */
  readonly #store = memoryStore()
  readonly #shows = new Map<string, ReturnType<typeof createShows>>()

  constructor(
    private readonly cluster: SimulatedCluster<Values>,
    private readonly nowMs: () => number,
  ) {}

  startOn(name: string): void {
    this.#shows.set(name, createShows(this.cluster, name, this.#store))
    const jobs = createJobs(this.cluster.gossip(name))
    jobs.schedule(report.name, report.schedule, () => timer(report.durationMs, this.cluster.time(name)))
    jobs.runs$.subscribe(({ kind, attempt }) => {
      this.jobEvents.push({ atMs: this.nowMs(), text: `attempt ${attempt} ${kind} on ${name}`, ...jobStyles[kind] })
    })
  }

  buy(name: string): void {
    const record = (marble: Omit<Marble, 'atMs'>) => this.replies.push({ ...marble, atMs: this.nowMs() })
    this.#shows
      .get(name)
      ?.dispatch(showId, 'buy')
      .then(
        (seat) => record({ label: `${seat}`, text: `${name} got seat ${seat}`, tone: 'value' }),
        (error: unknown) => record({ label: '!', text: `${name} got ${(error as EntityError).code}`, tone: 'bad' }),
      )
  }

  ownerSeenBy(name: string): string | undefined {
    return this.#shows.get(name)?.owner(showId)
  }
}
