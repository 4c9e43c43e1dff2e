import type { Diagnostic } from './events.js'
import { hostOf } from './lib/address.js'
import { RateLimiter } from './lib/pacing.js'

/** The text without the address and without numbers, which differ each time. */
const patternOf = ({ message, address = '' }: Diagnostic): string => message.replace(address, '').replace(/\d+/g, '')

/** The diagnostics that describe a lasting state. Two of them are the same report if this text is the same. */
const reportKeys: {
  readonly [K in Diagnostic['kind']]?: (diagnostic: Diagnostic, about?: string) => string | undefined
} = {
  'too-many-peers': () => '', // the names may be invented
  'too-many-keys': ({ peer }) => peer,
  'large-entry': ({ peer }) => peer,
  'state-full': ({ peer }) => peer,
  'replication-lag': ({ peer }) => peer,
  'write-pressure': () => '',
  seeds: ({ message }) => message.replace(/:.*/s, ''), // without the cause, which may contain the ID of a request
  'other-key': ({ address = '' }) => hostOf(address),
  'not-admitted': ({ address = '' }) => hostOf(address),
  'refused-message': (diagnostic) => `${hostOf(diagnostic.address ?? '')} ${patternOf(diagnostic)}`,
  transport: (diagnostic, about = diagnostic.address ?? '') => `${about} ${patternOf(diagnostic)}`,
  'address-unreachable': () => '',
  'far-future-generation': ({ peer }) => peer,
}

/** Reports a lasting state once a minute, and not at every message that is affected by it. */
export class ReportThrottle {
  readonly #reports = new RateLimiter({ intervalMs: 60_000 })

  /**
   * Returns whether to report the diagnostic now, and if so, remembers the time.
   *
   * @param about The peer, for diagnostics whose address differs each time.
   */
  tryReport(diagnostic: Diagnostic, nowMs: number, about?: string): boolean {
    const keyOf = reportKeys[diagnostic.kind]
    return (
      keyOf === undefined || this.#reports.tryAcquire(`${diagnostic.kind} ${keyOf(diagnostic, about) ?? ''}`, nowMs)
    )
  }
}
