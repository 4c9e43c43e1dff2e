import type { X509Certificate } from 'node:crypto'
import type { TLSSocket } from 'node:tls'

/** The certificate that the other side presented. */
export interface PeerCertificate {
  /** The DNS names, IP addresses and URIs that it was issued for (its subject alternative names). */
  readonly names: readonly string[]
  /** Why it is not accepted now. Read it for each message, because a connection may outlast its certificate. */
  readonly fault: string | undefined
}

/**
 * Reads and checks the certificate of the other side.
 *
 * Node reports an expired certificate of a client to neither side, and does not check a resumed session again. So each connection is
 * accepted first and checked here, and the other side is then told why it is refused.
 */
export const readCertificate = (socket: TLSSocket): PeerCertificate => {
  const certificate = socket.getPeerX509Certificate()
  if (certificate === undefined) return { names: [], fault: 'no certificate was presented' }
  const dateFault = dateCheckOf(certificate)
  const untrusted = chainFault(socket)
  return {
    names: namesIn(certificate.subjectAltName),
    get fault() {
      return dateFault() ?? untrusted
    },
  }
}

/** Returns a function that says why the certificate is not valid at the time of its call. */
export const dateCheckOf = ({ validFrom, validTo }: X509Certificate): (() => string | undefined) => {
  const [fromMs, toMs] = [Date.parse(validFrom), Date.parse(validTo)]
  return () => {
    const nowMs = Date.now()
    if (nowMs >= fromMs && nowMs <= toMs) return undefined
    const fault = nowMs < fromMs ? `is not valid before ${iso(fromMs)}` : `expired at ${iso(toMs)}`
    return `the certificate ${fault}, and the local time is ${iso(nowMs)}`
  }
}

/** Unlike `toISOString`, this does not throw for an invalid date. */
const iso = (ms: number): string => new Date(ms).toJSON()

const chainFault = ({ authorized, authorizationError }: TLSSocket): string | undefined => {
  if (authorized) return undefined
  const code = String(authorizationError)
  const hint = code.includes('PURPOSE') ? ': it must be valid for servers and for clients' : ''
  return `the certificate is not accepted (${code}${hint})`
}

const nameKinds = ['DNS', 'IP Address', 'URI']

/** Node writes names as `DNS:a, IP Address:10.0.0.1`, and quotes a name as JSON if it contains special characters. */
const namesIn = (subjectAltName: string | undefined): readonly string[] =>
  [...(subjectAltName ?? '').matchAll(/(?:^|, )([^:,"]+):("(?:[^"\\]|\\.)*"|[^,"]*)/g)].flatMap(
    ([, kind = '', name = '']) =>
      nameKinds.includes(kind) ? [name.startsWith('"') ? (JSON.parse(name) as string) : name] : [],
  )
