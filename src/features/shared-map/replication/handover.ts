import { defer, EMPTY, filter, interval, map, merge, type Observable, takeUntil, takeWhile } from 'rxjs'
import { isExiting, isLoneLocalNode } from '../../../gossip/for-features.js'
import { type DurableStorage, handoverSaveMs } from '../persistence/durable-storage.js'
import type { MapStoreContext } from '../persistence/store-sync.js'
import type { OwnWrites } from './own-writes.js'
import type { MapReplicaSet } from './replica-set.js'

interface HandoverContext extends MapStoreContext {
  readonly storage: DurableStorage | undefined
  readonly replicaSet: MapReplicaSet
  readonly ownWrites: OwnWrites
}

/** Passes a closing replica's entries to the other replicas and to durable storage. */
export class Handover {
  /** Whether it's too late for a write to be handed over. */
  isSealed = false
  /** The last write that a handover has covered. */
  #lastHandedOver = 0

  constructor(private readonly context: HandoverContext) {}

  /** Completes once the other replicas and durable storage have all our entries. */
  run$(): Observable<unknown> {
    return defer(() => this.#handOverUpTo$(this.context.ownWrites.addWholeTable()))
  }

  /**
   * Refuses further writes, and hands over those that were made during the handover. This is the last stage of a leave,
   * because the application's own handovers may write to the map.
   */
  seal$(): Observable<unknown> {
    return defer(() => {
      const { count } = this.context.ownWrites
      this.isSealed = true
      return count > this.#lastHandedOver ? this.#handOverUpTo$(count) : EMPTY
    })
  }

  /** Warns if nobody has confirmed our last writes. */
  reportLoss(): void {
    const { gossip, name, namespace, ownWrites, replicaSet, storage, storeGuard, storeSync } = this.context
    const hasLastCopy = ownWrites.isUnacked || (storeSync !== undefined && replicaSet.live.size === 0)
    // A replica with a store but no `storage` holds job records. The jobs feature saves each record to the
    // database before writing it to the replica, so those writes count as saved.
    const isSaved = storage?.isSaved ?? storeGuard.hasStore
    if (hasLastCopy && !isSaved) {
      const message = `writes to shared map "${name}" may be lost, because it closed before any peer, file or store confirmed them`
      const isExpected = storage === undefined && isLoneLocalNode(gossip)
      namespace.report({ kind: isExpected ? 'memory-only' : 'not-handed-over', message })
    }
  }

  #handOverUpTo$(lastWrite: number): Observable<unknown> {
    const { ownWrites, storage, storeSync, replicaSet, namespace } = this.context
    this.#lastHandedOver = lastWrite
    const acked$ = ownWrites.progress$.pipe(
      map(() => ownWrites.lacking(lastWrite)),
      takeWhile((lacking) => lacking.length > 0),
    )
    const giveUp$ = interval(handoverSaveMs, namespace.scheduler).pipe(filter(() => this.#hasSuccessor))
    const saved$ = storage?.isSaved === false ? storage.saveAll$().pipe(takeUntil(giveUp$)) : EMPTY
    const handover$ = merge(acked$, saved$)
    return storeSync?.withMarksSaved$(handover$, () => replicaSet.hasLowestId || !this.#hasSuccessor) ?? handover$
  }

  /** Whether another replica will keep running. */
  get #hasSuccessor(): boolean {
    const { peers } = this.context.gossip
    return [...this.context.replicaSet.live.keys()].some((name) => !isExiting(peers.get(name)))
  }
}
