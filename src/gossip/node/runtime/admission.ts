import { isIP } from 'node:net'
import { isLeft, left } from 'fp-ts/lib/Either.js'
import { parseAddress } from '../../../lib/pure/address.js'
import type { WireError } from '../../core/state/messages/frames.js'
import type { PeerName } from '../../core/state/messages/message.js'
import { synchronous } from '../../../lib/awaited.js'
import { canonicalIp } from '../../../lib/hosts.js'
import { messageOf } from '../../../lib/show.js'
import type { Received } from '../../network/transport/transport.js'
import type { Admit, Applicant } from '../options/options.js'

/** Rejects a message if the sender's certificate doesn't match its name, or if `admit` rejects the sender. */
export const admitted = (received: Received, admit?: Admit): Received => {
  const { from, remote = from, content, names } = received
  if (isLeft(content)) return received
  const fault = admissionFault(content.right.sender.name, remote, names, admit)
  if (fault === undefined) return received
  const { kind, detail } = fault
  // If the rejected message is itself a refusal, don't send one back. Its sender may be a healthy node in another
  // cluster that we contacted by mistake, and our refusal would make it report an error.
  return { ...received, content: left(content.right.type === 'refusal' ? { kind, detail } : fault) }
}

/**
 * Returns the reason to reject a sender, if any. `remote` is its `host:port`, and `names` come from its certificate.
 */
export const admissionFault = (
  name: string,
  remote: string,
  names: readonly string[] | undefined,
  admit: Admit | undefined,
): WireError | undefined => {
  if (names !== undefined && !isNamed(name, names)) {
    const issuedFor = names.length === 0 ? 'no name' : names.join(', ')
    const received = `the certificate is for ${issuedFor}`.slice(0, maxReceivedLength)
    const refusal = { reason: 'certificate', expected: `a certificate for ${name}`, received } as const
    return { kind: 'not-admitted', detail: `its name is ${name}, but its certificate is for ${issuedFor}`, refusal }
  }
  const detail = admit && refusalBy(admit, { name, address: parseAddress(remote)?.host ?? remote, names: names ?? [] })
  if (detail === undefined) return undefined
  const refusal = { reason: 'admission', expected: 'a node that "admit" accepts', received: name } as const
  return { kind: 'not-admitted', detail, refusal }
}

/** Keeps a refusal within the wire format's limits when the certificate has many names. */
const maxReceivedLength = 200

/**
 * Calls `admit` and returns the reason for a rejection, if any. Requires exactly `true`, since untyped code could
 * return any truthy value.
 */
const refusalBy = (admit: Admit, sender: Applicant): string | undefined => {
  const refused = `${sender.name} was rejected by the "admit" option`
  try {
    return synchronous<unknown>('"admit"', admit(sender)) === true ? undefined : refused
  } catch (cause) {
    return `${refused}, which failed with ${messageOf(cause)}`
  }
}

/**
 * Whether a certificate covers a peer's name. For a `host:port` name, matching the host is enough. As usual, the
 * wildcard in `*.example.org` matches exactly one label.
 */
export const isNamed = (peer: PeerName, names: readonly string[]): boolean => {
  if (names.includes(peer)) return true
  const host = (parseAddress(peer)?.host ?? peer).toLowerCase()
  if (isIP(host) !== 0) return names.map(canonicalIp).includes(canonicalIp(host))
  const wildcard = host.replace(/^[\w-]+\./, '*.')
  return names.some((issued) => [host, wildcard].includes(issued.toLowerCase()))
}
