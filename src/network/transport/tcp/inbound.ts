import type { Socket } from 'node:net'
import type { TransportProblem } from '../transport.js'
import type { Context } from './context.js'
import { End } from './connection-base.js'
import type { PeerCertificate } from './tls/certificate.js'

/** A connection that a peer opened. */
export class Inbound extends End {
  constructor(
    socket: Socket,
    protected readonly from: string,
    context: Context,
    certificate?: PeerCertificate,
  ) {
    super(context)
    this.certificate = certificate
    this.attach(socket, true)
  }

  problem(kind: TransportProblem['kind'], detail: string): void {
    this.context.streams.report({ kind, address: this.from, outbound: false, refused: false, detail })
  }

  unusable(): void {
    // the pool holds only outbound connections
  }

  isKept(): boolean {
    return false
  }
}
