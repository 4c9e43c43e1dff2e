import { memoryStore } from 'grapevine-rx/testing'
import { defer, map, of, throwError, timer, VirtualTimeScheduler } from 'rxjs'
import type { Answer } from '../../../../src/features/entities/cluster/rpcs.js'
import type { EntitiesContext } from '../../../../src/features/entities/context.js'
import { Reports } from '../../../../src/features/entities/reports.js'
import { Activation, deferred } from '../../../../src/features/entities/runtime/activation.js'
import type { CommandCall } from '../../../../src/features/entities/runtime/commands.js'
import type { Abandonment, RuntimeContext } from '../../../../src/features/entities/runtime/context.js'
import { EffectCounter } from '../../../../src/features/entities/runtime/outbox/effect-counter.js'
import { OutboxRelay } from '../../../../src/features/entities/runtime/outbox/outbox-relay.js'
import { absent, type EntityRecord } from '../../../../src/features/entities/runtime/record.js'
import { Semaphore } from '../../../../src/features/entities/runtime/semaphore.js'
import { systemCommandName } from '../../../../src/features/entities/runtime/system-commands.js'
import { TimerGuard } from '../../../../src/features/entities/runtime/timers/timer-guard.js'
import { type AnyOptions, settingsOf } from '../../../../src/features/entities/settings.js'
import type { CommandOutcome } from '../../../../src/features/entities/types.js'

export const self = 'p1 self'

/** The command `apply` returns its input as its outcome. */
export const callOf = (outcome: CommandOutcome<unknown>, fields: Partial<CommandCall> = {}): CommandCall => ({
  id: 'x',
  name: 'apply',
  mayExceedEventLimit: false,
  input: outcome,
  ...fields,
})

/** The runtime of one process in virtual time, without a cluster. Its store is a map, and a system command takes 1 ms. */
export class TestRuntime {
  readonly scheduler = new VirtualTimeScheduler()
  readonly context: EntitiesContext
  readonly records = new Map<string, EntityRecord>()
  readonly reports: string[] = []
  readonly deadLetters: (Abandonment & { readonly kind: string })[] = []
  readonly placement = { self, live: [self], changedMs: -1, isOwnerOf: () => true, isGone: () => false }
  /** What another runner answers about its claim. */
  runnerAnswer: Answer<boolean> = { kind: 'done', response: true }
  isStoreDown = false

  constructor(options: Partial<AnyOptions> = {}) {
    const { scheduler } = this
    const commands = { apply: (_: unknown, outcome: CommandOutcome<unknown>) => outcome, ...options.commands }
    let lastKey = 0
    const runtime: RuntimeContext = {
      ...settingsOf({ initial: 0, store: memoryStore(), ...options, commands }),
      type: 'test',
      scheduler,
      clock: () => ({ wallMs: scheduler.now(), monotonicMs: scheduler.now() }),
      random: () => 0,
      newKey: () => `k${++lastKey}`,
      placement: this.placement as never,
      rpcs: { answer: () => undefined, ask$: () => of(this.runnerAnswer) } as never,
      messages: undefined as never,
      dispatch: undefined as never,
      reports: new Reports('test', { scheduler, report: ({ message }) => this.reports.push(message) }),
      isolation: new Semaphore(() => 1),
      effectCounter: new EffectCounter(),
      addDeadLetter$: (_, { kind }, why) =>
        timer(1, scheduler).pipe(map(() => this.deadLetters.push({ kind, ...why }))),
      markDelivered$: () => of(true),
      send$: (id, input) => {
        const reply$ = timer(1, scheduler).pipe(map(() => this.run({}, { id, name: systemCommandName, input })))
        return defer(() => (this.isStoreDown ? throwError(() => new Error('down')) : reply$))
      },
    }
    this.context = { ...runtime, relay: new OutboxRelay(runtime), timerGuard: new TimerGuard(runtime) }
    this.context.relay.setMode({ kind: 'ready' })
  }

  recordOf(id = 'x'): EntityRecord {
    return this.records.get(id) ?? absent
  }

  edit(fields: Partial<EntityRecord>, id = 'x'): void {
    this.records.set(id, { ...this.recordOf(id), ...fields })
  }

  activate(id = 'x'): Activation {
    return new Activation({ record: this.recordOf(id), version: 1 }, { id, nowMs: this.scheduler.now() }, this.context)
  }

  /** Commits a turn with one command. Returns its reply, the code of its failure, `'deferred'` or `'ok'`. */
  run(outcome: CommandOutcome<unknown> = {}, fields: Partial<CommandCall> = {}): unknown {
    const call = callOf(outcome, fields)
    const activation = this.activate(call.id)
    const result = activation.run(call)
    activation.finish()
    this.records.set(call.id, activation.record)
    activation.end(true)
    if (result === deferred) return 'deferred'
    const { reply, code } = JSON.parse(result) as { reply?: unknown; code?: string }
    return reply ?? code ?? 'ok'
  }

  emit(id: string, ...kinds: string[]): unknown {
    return this.run({ events: kinds.map((kind) => ({ kind })) }, { id })
  }

  advanceBy(ms: number): void {
    this.scheduler.schedule(() => undefined, ms)
    this.scheduler.maxFrames = this.scheduler.now() + ms
    this.scheduler.flush()
  }
}
