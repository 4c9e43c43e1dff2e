import { defer, ignoreElements, merge, type Observable, tap } from 'rxjs'
import { isSameAddress } from '../lib/address.js'
import { filterMap } from '../lib/operators.js'
import type { WireError } from '../state/messages/codec.js'
import type { State } from '../state/node-state.js'
import { type Admitted, type Incoming, type Origin, replyTo } from '../state/routing.js'
import { refusesName } from './name-claim.js'
import { answerObserver } from './observer-answer.js'
import { Refusals } from './refusals.js'

type GateState = State<'own' | 'peers' | 'seeds' | 'claim'>

/**
 * Lets the messages of this cluster and protocol version pass. Answers all others with a refusal that names the mismatch. It also answers
 * observers, so that no other part learns of them.
 */
export const gate = (
  messages$: Observable<Incoming>,
  undecodable$: Observable<{ readonly error: WireError; readonly origin: Origin }>,
  state: GateState,
): Observable<Admitted> =>
  defer(() => {
    const refusals = new Refusals(state)
    return merge(
      messages$.pipe(filterMap((incoming) => admit(state, refusals, incoming))),
      undecodable$.pipe(
        tap(({ error, origin }) => refusals.refuseInvalid(error, origin)),
        ignoreElements(),
      ),
    )
  })

const admit = (state: GateState, refusals: Refusals, { message, origin }: Incoming): Admitted | undefined => {
  const { own, settings, journal } = state
  const { sender } = message
  if (message.type === 'refusal') {
    refusals.reportRefusal(message, origin)
    return { kind: 'refusal', message, origin }
  }
  if (message.cluster !== settings.cluster) {
    refusals.refuseCluster(message, origin)
    return undefined
  }
  if (message.type !== 'digest') return { kind: 'message', message, origin }
  if (settings.isObserver) return undefined
  const isOwn =
    sender.name === own.name && sender.generation === own.generation && isSameAddress(sender.address, own.address)
  if (isOwn) return { kind: 'echo', message, origin }
  if (message.from !== undefined) {
    journal.emit(replyTo(origin, answerObserver(state, message)))
    return undefined
  }
  if (!refusesName(state, sender)) return { kind: 'message', message, origin }
  refusals.refuseName(message, origin)
  return { kind: 'rival', message, origin }
}
