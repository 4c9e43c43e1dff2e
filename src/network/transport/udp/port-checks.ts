import { createSocket, type Socket } from 'node:dgram'
import { isIPv6 } from 'node:net'
import { formatAddress } from '../../../core/lib/address.js'
import { setIoTimeout } from '../timeouts.js'

/** The datagram of a port check. It is meant for the machine; a node ignores it. */
const emptyLine = Buffer.from('\n')

export const isPortCheck = (datagram: Buffer): boolean => datagram.equals(emptyLine)

/** Limits the sockets that port checks hold at a time. */
const maxChecks = 64

/** A reply within one region arrives sooner, so a healthy cluster makes almost no port checks. */
const replyWaitMs = 25

interface Check {
  readonly cancelTimer: () => void
  readonly socket?: Socket
}

/**
 * Detects that no process listens at an address.
 *
 * A machine answers a datagram to a closed port with ICMP port unreachable (RFC 1122, section 4.1.3.1). The operating system reports this
 * only to connected sockets. So if a digest gets no quick reply, a connected socket sends one more datagram to that port.
 */
export class PortChecks {
  /** By IP address and port. */
  readonly #checks = new Map<string, Check>()

  constructor(
    /** How long a check waits for a refusal; 0 disables the checks. */
    private readonly waitMs: number,
    private readonly refused: (address: string) => void,
  ) {}

  /** A digest was sent to an IP address, which was dialled as `address`. */
  asked(ip: string, port: number, address: string): void {
    const target = formatAddress({ host: ip, port })
    if (this.waitMs === 0 || this.#checks.has(target) || this.#checks.size >= maxChecks) return
    const send = (): void => {
      const socket = createSocket(isIPv6(ip) ? 'udp6' : 'udp4').unref()
      this.#checks.set(target, { socket, cancelTimer: after(this.waitMs, () => this.#end(target)) })
      socket.on('error', ({ code }: NodeJS.ErrnoException) => {
        this.#end(target)
        // Other errors are local, or were already reported for the digest.
        if (code === 'ECONNREFUSED') this.refused(address)
      })
      socket.once('connect', () => socket.send(emptyLine))
      socket.connect(port, ip)
    }
    this.#checks.set(target, { cancelTimer: after(replyWaitMs, send) })
  }

  /** A reply arrived from an IP address. */
  answered(ip: string, port: number): void {
    this.#end(formatAddress({ host: ip, port }))
  }

  close(): void {
    for (const target of this.#checks.keys()) this.#end(target)
  }

  #end(target: string): void {
    const check = this.#checks.get(target)
    this.#checks.delete(target)
    check?.cancelTimer()
    check?.socket?.close()
  }
}

const after = (ms: number, work: () => void): (() => void) => setIoTimeout(ms, work, { keepsAlive: false })
