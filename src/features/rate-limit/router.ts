import { defer, finalize, repeat, takeWhile } from 'rxjs'
import type { PeerName } from '../../gossip/index.js'
import type { RequestError } from '../messages/for-features.js'
import type { Cluster } from './cluster.js'
import type { Owner } from './owner.js'
import type { Answer, Update } from './protocol.js'
import type { Replication } from './replication.js'
import type { Table } from './table.js'

/** The result of sending an update. `unknown` means that the owner may or may not have applied it. */
export type Outcome = Answer | 'unknown'

interface Call {
  readonly update: Update
  readonly resolve: (outcome: Outcome) => void
}

const maxBatchSize = 250
/**
 * The pause between probes. Each probe waits up to `timeoutMs` for a reply, so there's nearly always one in flight and
 * we notice quickly when the owner recovers.
 */
const probePauseMs = 50

/** Batches updates and sends them to their keys' owners, with one circuit breaker per owner. */
export class Router {
  /** Calls made in this event loop turn, grouped by owner and timeout. */
  readonly #batches = new Map<string, Call[]>()
  /** Owners whose circuit is open. `undefined` covers keys with no owner. */
  readonly #openCircuits = new Set<PeerName | undefined>()

  constructor(
    private readonly cluster: Cluster,
    private readonly table: Table,
    private readonly localOwner: Owner,
    private readonly replication: Replication,
  ) {}

  send(update: Update, timeoutMs: number): Promise<Outcome> {
    const { owner } = this.table.slotOf(update.key)
    return new Promise((resolve) => {
      if (this.cluster.isSelf(owner)) resolve(this.localOwner.answer(update))
      else this.#batchFor(owner, timeoutMs).push({ update, resolve })
    })
  }

  isCircuitOpen(key: string): boolean {
    return this.cluster.subscriptions.closed || this.#openCircuits.has(this.table.slotOf(key).owner)
  }

  /** Opens the circuit for a key's owner until it answers a probe or the key changes owners. */
  openCircuit(key: string): void {
    if (this.isCircuitOpen(key)) return
    const { cluster } = this
    const slot = this.table.slotOf(key)
    const { owner } = slot
    const probe: Update = { key, admitted: [], command: { kind: 'read', windowMs: 0, limit: 0, blockMs: 0 } }
    const probes$ = defer(() => this.send(probe, cluster.timeoutMs)).pipe(
      repeat({ delay: () => cluster.timer$(probePauseMs) }),
      takeWhile((outcome) => slot.owner === owner && (outcome === 'later' || outcome === 'unknown')),
      finalize(() => this.#openCircuits.delete(owner)),
    )
    this.#openCircuits.add(owner)
    cluster.subscriptions.add(probes$.subscribe())
  }

  #batchFor(owner: PeerName | undefined, timeoutMs: number): Call[] {
    const id = `${timeoutMs} ${String(owner)}`
    const open = this.#batches.get(id)
    if (open !== undefined && open.length < maxBatchSize) return open
    const batch: Call[] = []
    this.#batches.set(id, batch)
    this.cluster.node.scheduler.schedule(() => {
      this.#batches.delete(id)
      this.#request(owner, batch, timeoutMs)
    })
    return batch
  }

  #request(owner: PeerName | undefined, batch: readonly Call[], timeoutMs: number): void {
    const updates = batch.map(({ update }) => update)
    this.cluster.messages.request(owner, 'update', updates, { timeoutMs }).subscribe({
      next: (answers) => batch.forEach((call, i) => this.#settle(call, owner, answers[i] ?? 'unknown')),
      error: (error: unknown) => {
        // An owner replies before it replicates. If it exited without replying, its backup never got these hits, so
        // resending them won't count them twice.
        const { isRetrySafe, code } = error as RequestError
        for (const { resolve } of batch) resolve(isRetrySafe || code === 'UNAVAILABLE' ? 'later' : 'unknown')
      },
    })
  }

  /** Resolves a call. We also replicate resets ourselves, in case the owner crashes before updating its backup. */
  #settle({ update: { key, command }, resolve }: Call, owner: PeerName | undefined, outcome: Outcome): void {
    if (command.kind === 'reset' && typeof outcome === 'object')
      this.replication.receive(owner, [{ key, counter: outcome.counter, ageMs: 0 }])
    resolve(outcome)
  }
}
