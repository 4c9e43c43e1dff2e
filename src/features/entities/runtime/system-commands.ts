/**
 * The library's own commands. They take the same path as the application's commands, so they find the
 * current owner, survive its crash, and reply only after their commit. They run no user code, and pass blocked timers.
 */
import * as t from 'io-ts'
import { catchError, EMPTY, type Observable } from 'rxjs'
import { struct } from '../cluster/rpcs.js'
import { appendEvents } from './outbox/events.js'
import { applyProgress, Progress } from './outbox/progress.js'
import { type EntityRecord, NewEvent } from './record.js'

/** The name of the `CommandCall` whose input is a `SystemCommand`. */
export const systemCommandName = 'grapevine-rx:system'

export const SystemCommand = t.union([
  /** Replies whether the claim was still valid. */
  struct({ kind: t.literal('progress'), progress: Progress }),
  /** Only causes a turn, which runs the due timers and claims the due events. */
  struct({ kind: t.literal('wake') }),
  struct({ kind: t.literal('retry-event'), event: NewEvent }),
  struct({ kind: t.literal('retry-timer'), name: t.string }),
])
export type SystemCommand = t.TypeOf<typeof SystemCommand>

/** Sends a command at each subscription, and emits its reply. Errors with an `EntityError`. */
export type SendSystemCommand = (id: string, command: SystemCommand) => Observable<unknown>

/** Completes when an entity has had a turn, or that has failed. A poll finds due work again after a failure. */
export const wake$ = (id: string, { send$ }: { readonly send$: SendSystemCommand }): Observable<unknown> =>
  send$(id, { kind: 'wake' }).pipe(catchError(() => EMPTY))

/** Unlike `encodeCall`, it has no limit on the size, because a dead letter is larger than the event that it contains. */
export const encodeSystemCall = (id: string, command: SystemCommand): string =>
  JSON.stringify([id, systemCommandName, 0, command])

export const runSystemCommand = (
  record: EntityRecord,
  command: SystemCommand,
  nowMs: number,
): { readonly record: EntityRecord; readonly reply?: unknown } => {
  switch (command.kind) {
    case 'progress': {
      const { progress } = command
      return { record: applyProgress(record, progress, nowMs), reply: record.delivery.claim?.id === progress.claimId }
    }
    case 'wake':
      return { record }
    case 'retry-event':
      return { record: appendEvents(record, [command.event], nowMs) }
    case 'retry-timer': {
      const poisonTimers = record.poisonTimers.filter(({ name }) => name !== command.name)
      return { record: { ...record, poisonTimers } }
    }
  }
}
