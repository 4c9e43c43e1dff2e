import { createSharedMap } from 'grapevine-rx/shared-map'
import { rowTypeOf } from '../../../../src/features/shared-map/persistence/bucket-rows.js'
import { entriesOf, storageEpochMs } from '../../../../src/features/shared-map/table/entries.js'
import { buckets } from '../../../../src/features/shared-map/table/entry-table.js'
import { DatabaseFaults } from '../database-faults.js'
import type { History, Process } from '../history.js'
import type { Platform } from '../platform.js'
import type { Application, Run, Workload } from '../workload.js'
import { expectWrites, type Numbers, type Snapshot, startWriter, type Write } from './map.js'

/**
 * Runs the `map` workload's writers with a store. The store may fail, the deploy may introduce it, and every process
 * may be killed at the end.
 */
export const storedMap: Workload = {
  name: 'stored-map',
  actEveryMs: 1000,
  settleMs: 25_000,
  begin: (history) => new StoredMapRun(history),
}

class StoredMapRun implements Run {
  readonly #faults: DatabaseFaults
  readonly #addsStore: boolean
  readonly #writes: Write[] = []
  readonly #maps = new Map<Process, Numbers>()
  #allKilledMs = Infinity

  constructor(private readonly history: History) {
    this.#faults = new DatabaseFaults(history)
    this.#addsStore = history.dice.chance(0.3)
    if (this.#addsStore) history.count('deploys that add the store')
  }

  start(process: Process): Application {
    const store = this.#hasStore(process) ? this.#faults.database.storeFor(process.host, () => process.time) : undefined
    const map = createSharedMap<Record<string, number>>(process.gossip, 'numbers', { store })
    this.#maps.set(process, map)
    const hasOwnFault = (): boolean => this.#faults.kind !== 'sound' || process.wasKilled
    const { ready, act } = startWriter(this.history, process, map, this.#writes, hasOwnFault)
    return { ready: ready.then(() => this.#checkAtReady(process)), act }
  }

  /**
   * Takes away the database's standby, then kills every process and fails over. The database may still be down when the
   * replacements start.
   */
  async afterDeploy(platform: Platform): Promise<void> {
    const { history } = this
    const { database } = this.#faults
    if (history.fault === undefined || history.dice.chance(0.3)) return
    // The guarantees only apply once the last process without a store has left.
    while (!history.running.every((process) => this.#hasStore(process))) await history.sleep(100)
    database.fateOf = () => 'not durable'
    await history.sleep(history.dice.one([0, 3000]))
    history.note('FAULT: all processes are killed, and the database fails over')
    history.count('kills of all processes')
    this.#allKilledMs = history.nowMs
    for (const process of history.running) platform.kill(process)
    history.count('visible rows lost at those kills', database.failOver().length)
    const outageEndMs = history.nowMs + history.dice.one([0, 12_000])
    database.fateOf = () => (history.nowMs < outageEndMs ? 'refused' : undefined)
    await Promise.all([platform.start(), platform.start()].map((process) => platform.untilUp(process)))
  }

  check(): void {
    const { history } = this
    const last = history.running.map((process) => this.#snapshotOf(process))
    const contents = new Set(
      [...last.map(({ entries }) => entries), this.#storedEntries()].map((entries) => [...entries].sort().join(' ')),
    )
    if (contents.size > 1)
      history.violate('all nodes and the store have the same entries', [...contents].join('\n    '))
    const owed = this.#writes.filter((write) => this.#isCommittedBefore(write, Infinity) || this.#wasHandedOver(write))
    history.count('committed writes', owed.length)
    expectWrites(history, 'a committed write lasts', last[0]!, owed, this.#writes)
  }

  /**
   * Checks that a newly ready process has every committed write. This is skipped while the database is unreliable,
   * because the process may then load from a peer that missed the latest writes in a partition.
   */
  #checkAtReady(process: Process): void {
    const followsKill = process.startMs >= this.#allKilledMs
    if (!this.#hasStore(process) || (this.#faults.kind !== 'sound' && !followsKill)) return
    const owed = this.#writes.filter((write) => this.#isCommittedBefore(write, process.startMs))
    this.history.count('committed writes checked at ready()', owed.length)
    expectWrites(this.history, 'ready() has each committed write', this.#snapshotOf(process), owed, this.#writes)
  }

  #hasStore(process: Process): boolean {
    const { processes, plan } = this.history
    return !this.#addsStore || processes.indexOf(process) >= plan.size
  }

  #isCommittedBefore({ writer, resolvedMs }: Write, atMs: number): boolean {
    return this.#hasStore(writer) && resolvedMs < atMs
  }

  /**
   * Checks whether a write must have reached the store through a handover. Even a writer without a store gets its
   * writes saved, if it leaves while its replacement is ready and the database works.
   */
  #wasHandedOver({ writer, confirmedMs }: Write): boolean {
    const { deploy, fault } = this.history.plan
    const reachesStore = this.#faults.kind === 'sound' && deploy === 'surge' && fault.kind !== 'partition'
    return reachesStore && !writer.wasKilled && confirmedMs < Infinity
  }

  #snapshotOf(reader: Process): Snapshot {
    return { reader, atMs: this.history.nowMs, entries: this.#maps.get(reader)!.entries() }
  }

  #storedEntries(): ReadonlyMap<string, unknown> {
    const rows = buckets.flatMap((bucket) => this.#faults.database.rowOf(rowTypeOf('numbers'), String(bucket)) ?? [])
    const entries = rows.flatMap(({ meta }) =>
      entriesOf((JSON.parse(meta) as { entries: unknown }).entries, storageEpochMs)!,
    )
    return new Map(entries.filter(({ value }) => value !== undefined).map(({ key, value }) => [key, value]))
  }
}
