import { ignoreElements, merge, Observable, type Subscriber, tap } from 'rxjs'
import type { State } from '../state/node-state.js'
import type { Admitted } from '../state/routing.js'
import { maxPendingExchanges } from '../state/tuning.js'
import type { Answer, Request, SendDigest } from './exchange.js'

/** Nothing could be sent to an address (`host:port`). */
export interface SendFailure {
  readonly kind: 'unreachable' | 'unsent'
  readonly address: string
  readonly detail: string
  readonly isClosed?: boolean
}

interface Pending {
  /** The address as it was dialled. */
  readonly to: string
  readonly request: Request
  readonly subscriber: Subscriber<Answer>
}

/**
 * Matches answers with the exchanges that wait for them: a message by its number, and a failure to send by its address. An answer that
 * no exchange waits for is dropped.
 *
 * Exchanges get their answers while `matching$` is subscribed to.
 */
export const pendingExchanges = (
  admitted$: Observable<Admitted>,
  failures$: Observable<SendFailure>,
  { journal }: State,
): { readonly sendDigest: SendDigest; readonly matching$: Observable<never> } => {
  const pending = new Map<number | undefined, Pending>()

  const sendDigest: SendDigest = (message, request) =>
    new Observable<Answer>((subscriber) => {
      // Forged rumors can cause any number of exchanges, so the oldest one ends at the limit.
      if (pending.size >= maxPendingExchanges) pending.values().next().value?.subscriber.next({ kind: 'unsent' })
      pending.set(message.exchange, { to: message.to, request, subscriber })
      journal.emit({ kind: 'send', to: request.to, message, route: request.route })
      return () => pending.delete(message.exchange)
    })

  const matchMessage = ({ kind, message, origin }: Admitted): void => {
    if (message.type === 'reply') pending.get(message.exchange)?.subscriber.next({ kind: 'replied', message, origin })
    if (message.type === 'refusal') pending.get(message.exchange)?.subscriber.next({ kind: 'refused', message, origin })
    if (kind !== 'echo') return
    const waiting = pending.get(message.exchange)
    // The probe of a bare address may be for a process that claims this node's name. An attacker's echo must not cancel the reply.
    const isBareProbe = waiting?.request.purpose === 'probe' && waiting.request.peer === undefined
    if (waiting?.to === message.to && !isBareProbe) waiting.subscriber.next({ kind: 'echoed' })
  }

  const matchFailure = ({ address, ...failure }: SendFailure): void => {
    for (const { to, subscriber } of [...pending.values()]) if (to === address) subscriber.next(failure)
  }

  const matching$ = merge(admitted$.pipe(tap(matchMessage)), failures$.pipe(tap(matchFailure))).pipe(ignoreElements())
  return { sendDigest, matching$ }
}
