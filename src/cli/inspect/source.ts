import { isRight } from 'fp-ts/lib/Either.js'
import { map, type Observable, Subject, tap } from 'rxjs'
import type { Message, PeerName, Transport } from '../../index.js'

/** The member that answers an observer, as its replies show it. */
export class Source {
  name: PeerName = ''
  /** The member's explanation of the last failure of the peer `why`. */
  explanation: string | undefined
  readonly replies$: Observable<void>
  /** The transport for the observer. */
  readonly transport: Transport
  #repliedMs = performance.now()

  /** @param why The first digest asks about this peer, so that the question needs no exchange of its own. */
  constructor(inner: Transport, why: PeerName | undefined) {
    const replies = new Subject<void>()
    const asking = (message: Message): Message =>
      message.type === 'digest' && this.name === '' ? { ...message, why } : message
    this.replies$ = replies.asObservable()
    this.transport = {
      listen: (codec, bind) => inner.listen(codec, bind),
      close: (flushMs) => inner.close(flushMs),
      send: (to, message, route) => inner.send(to, asking(message), route),
      problems$: inner.problems$,
      received$: inner.received$.pipe(
        tap(({ content }) => {
          if (!isRight(content) || content.right.type !== 'reply') return
          if (this.explanation === undefined) this.name = content.right.sender.name
          this.explanation ??= content.right.why
          this.#repliedMs = performance.now()
          replies.next()
        }),
        // After a handshake, the observer repeats its digest as a reply.
        map((received) => ({ ...received, reply: (message) => received.reply(asking(message)) })),
      ),
    }
  }

  get silentForMs(): number {
    return performance.now() - this.#repliedMs
  }
}
