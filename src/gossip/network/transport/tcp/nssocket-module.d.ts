// nssocket has no types. This declares the part of its public API that the transport uses.
declare module 'nssocket' {
  import type { EventEmitter } from 'node:events'

  namespace nssocket {
    interface NsSocketOptions<Sent, Received> {
      readonly type: 'tcp4'
      readonly connected: true
      readonly encode: (frame: readonly [event: string, payload: Sent]) => string
      readonly decode: (line: string) => [event: string, payload: Received]
    }

    /** Sends and receives named events over a socket, one per line. */
    class NsSocket<Sent, Received> {
      constructor(socket: EventEmitter & { write(line: Buffer): void }, options: NsSocketOptions<Sent, Received>)
      send(event: readonly string[], payload: Sent): void
      data(event: readonly string[], listener: (payload: Received) => void): void
    }
  }

  export default nssocket
}
