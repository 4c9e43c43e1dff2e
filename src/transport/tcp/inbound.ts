import type { Socket } from 'node:net'
import type { TransportProblem } from '../port.js'
import type { Context } from './context.js'
import { End } from './end.js'
import type { PeerCertificate } from './tls/certificate.js'

/** A connection that was dialled to us. */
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
    this.context.outlets.report({ kind, address: this.from, outbound: false, refused: false, detail })
  }

  unusable(): void {
    // nobody keeps it for sending
  }

  isKept(): boolean {
    return false
  }
}
