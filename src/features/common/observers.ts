import { catchError, EMPTY, Observable, type OperatorFunction, Subject } from 'rxjs'
import { type Channel, type ChannelEvents, hostFor } from '../../gossip/for-features.js'
import type { Gossip } from '../../gossip/index.js'

/**
 * Accepts channels from observers, such as the command line, while it has a subscriber. No member can connect to an
 * observer, so it cannot use messages. Those fail for the same reasons as these channels, and report the failure.
 *
 * @param answer$ Turns the requests of one channel into its responses. The channel ends with those.
 */
export const serveObservers$ = (gossip: Gossip, service: string, answer$: OperatorFunction<Buffer, string>) => {
  const accept = (channel: Channel): ChannelEvents => {
    const requests = new Subject<Buffer>()
    const answers = answer$(requests).subscribe({
      next: (response) => channel.write(Buffer.from(response)),
      error: () => channel.end(),
      complete: () => channel.end(),
    })
    const received = (frame: Buffer): void => requests.next(frame)
    return { received, drained: () => undefined, closed: () => answers.unsubscribe() }
  }
  return new Observable<never>(() => {
    const channels = hostFor(gossip).openChannels({ service, maxFrameBytes: 1, accept })
    channels.listening.catch(() => undefined)
    return channels.close
  }).pipe(catchError(() => EMPTY))
}
