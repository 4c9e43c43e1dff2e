import { merge, type Observable } from 'rxjs'
import type { IdentityVerdict } from '../../storage/identity.js'
import { CommandQueue } from '../client/command-queue.js'
import type { EntitiesContext } from '../context.js'
import type { Backend, HeldEntity, IdList } from '../backend.js'
import type { Database } from './database.js'
import { EntityRoute } from './entity-route.js'
import { heldInStore$ } from './held.js'
import { LocalReads } from './local-reads.js'
import { Poller } from './poller.js'
import { Server } from './server.js'
import { StoreCaller } from './store-caller.js'
import { DeadLetterRows } from './dead-letter-rows.js'
import type { SystemCommand } from '../runtime/system-commands.js'

/**
 * The backend that commits each change to a database. Compare-and-set on the version of a row serializes concurrent
 * owners.
 */
export class DatabaseBackend implements Backend {
  /** These entities have no shards. */
  readonly deregistration = { sharedShards: [] }
  readonly identity$: Observable<IdentityVerdict>
  readonly changed$: Observable<unknown>
  readonly idLists: readonly IdList[]
  readonly deadLetters: DeadLetterRows
  readonly #database: Database
  readonly #server: Server
  readonly #caller: StoreCaller
  readonly #poller: Poller
  readonly #reads: LocalReads
  /** The command queues by entity id. A queue exists only while it has commands. */
  readonly #queues = new Map<string, CommandQueue>()

  constructor(
    database: Database,
    private readonly context: EntitiesContext,
  ) {
    this.#database = database
    this.#server = new Server(database, context)
    this.#caller = new StoreCaller(database, context)
    this.#poller = new Poller(this.#caller, context)
    this.#reads = new LocalReads(database, context)
    this.identity$ = database.client.identity$
    this.changed$ = this.#server.changed$
    this.deadLetters = new DeadLetterRows(database.client, context)
    this.idLists = [this.#caller]
  }

  /** The store has all committed data, so this process only has to finish its turns. */
  get hasHandedOver(): boolean {
    return this.#server.isIdle
  }

  get oldestDue(): Backend['oldestDue'] {
    return this.#poller.oldestDue
  }

  get outage(): Backend['outage'] {
    return this.#caller.outage
  }

  commandQueueOf(id: string): CommandQueue {
    const { context } = this
    const queue =
      this.#queues.get(id) ??
      new CommandQueue(new EntityRoute(id, this.#caller, context), context, () => this.#queues.delete(id))
    this.#queues.set(id, queue)
    return queue
  }

  sendLocally$(id: string, command: SystemCommand, fallback$: Observable<unknown>): Observable<unknown> {
    return this.#server.sendLocally$(id, command, fallback$)
  }

  states$(id: string): Observable<string | null> {
    return this.#caller.states$(id)
  }

  readLocally$(id: string): Observable<string | null> {
    return this.#reads.read$(id)
  }

  held$(id: string): Observable<HeldEntity> {
    return heldInStore$(id, this.#database, this.context)
  }

  work$(): Observable<unknown> {
    return merge(this.#server.work$(), this.#reads.work$(), this.#database.poll$(this.#poller))
  }

  retire(): void {
    this.#server.retire()
  }

  end(): void {
    // Nothing is lost: the next process that finds a row due fires its timers, and delivers its events.
  }
}
