import { map, type Observable, of } from 'rxjs'
import type { PeerName } from '../../core/state/messages/message.js'
import { binaryFrame, binaryHeaderBytes, FrameReader, isBinary } from '../transport/tcp/frame.js'
import { type Connections, type FrameConnection, ignored, type Link, maxHandshakeBytes } from './connections.js'

/** A relay holds a few chunks for each tunnel, however long the frames inside are. */
export const maxChunkBytes = 64 * 1024

/** Writes bytes of any length to a channel that carries a tunnel. Returns whether there is room for more. */
export const writeChunks = (link: Link, bytes: Buffer): boolean => {
  let hasRoom = true
  for (let start = 0; start < bytes.length; start += maxChunkBytes)
    hasRoom = link.write(bytes.subarray(start, start + maxChunkBytes))
  return hasRoom
}

/** One end of a tunnel. */
export interface TunnelEnd {
  readonly isDialler: boolean
  /** The `host:port` of the other end, as the relay sees it. */
  readonly remote: string
  readonly via: PeerName
  /** Takes the size of the incomplete frame after each chunk. If it throws, the tunnel closes. */
  readonly hold: (bytes: number) => void
}

/**
 * A connection inside a channel. Its bytes are those of a TCP connection between the two ends, TLS included. So the channel inside has
 * the protection of a direct one, and checks the certificate of the other end and not that of the relay.
 */
export const tunnel$ = ({ secure$ }: Connections, carrier: Link, end: TunnelEnd): Observable<FrameConnection> =>
  (secure$?.(carrier, end.isDialler) ?? of(carrier)).pipe(map((bytes) => framed(bytes, end)))

const framed = (bytes: Link, { remote, via, hold }: TunnelEnd): FrameConnection => {
  const reader = new FrameReader(maxHandshakeBytes)
  const tunnel: FrameConnection = {
    remote,
    via,
    certificate: bytes.certificate,
    events: ignored,
    write: (...parts) => writeChunks(bytes, binaryFrame(parts)),
    prove: (maxFrameBytes) => (reader.maxBytes = binaryHeaderBytes + maxFrameBytes),
    setPaused: bytes.setPaused,
    end: bytes.end,
    destroy: bytes.destroy,
  }
  const deliver = (frame: Buffer): boolean => {
    if (!isBinary(frame)) throw new Error('a tunnel carries a line of text')
    tunnel.events.received(frame.subarray(binaryHeaderBytes))
    return true
  }
  bytes.events = {
    received: (chunk) => {
      if (!reader.read(chunk, deliver)) throw new Error(`a tunnel carries a frame above ${reader.maxBytes} bytes`)
      hold(reader.pendingBytes)
    },
    drained: () => tunnel.events.drained(),
    closed: (detail) => tunnel.events.closed(detail),
  }
  return tunnel
}
