import type { Format, Report } from '../../gossip/for-features.js'
import { RateLimiter } from '../../lib/pure/pacing.js'
import type { Diagnostic, Namespace, PeerName } from '../../gossip/index.js'
import { show, stackOf } from '../../lib/show.js'
import { entitiesFormat } from './cluster/registration.js'

const warningIntervalMs = 60_000

/** The diagnostics of one entity type. Many entities tend to have the same problem, so most reports are rate limited. */
export class Reports {
  readonly #warnings = new RateLimiter({ intervalMs: warningIntervalMs })

  constructor(
    private readonly type: string,
    private readonly node: Pick<Namespace, 'report' | 'scheduler'>,
  ) {}

  /** Reports a lasting condition, at most once a minute for each kind and cause. */
  warn(kind: Diagnostic['kind'], detail: string, cause = ''): void {
    if (this.#warnings.tryAcquire(kind + cause, this.node.scheduler.now())) this.report(kind, detail)
  }

  /**
   * Reports that a function of the application has failed, each function at most once a minute.
   *
   * @param culprit Names the function, such as `the command "join"`.
   */
  noteFailure(kind: 'entities-bug' | 'entities-event-failed', culprit: string, id: string, thrown: unknown): void {
    if (!this.#warnings.tryAcquire(culprit, this.node.scheduler.now())) return
    this.report(kind, `${culprit} has failed for ${show(id)}: ${stackOf(thrown)}`)
  }

  /** Reports a row of a store that names this version of its format, and that this release cannot read. Returns the message. */
  noteUnreadableRow(format: Format, version: unknown): string {
    const subject = `a row of the entities ${show(this.type)}`
    const consequence = 'this node neither uses nor changes it'
    const diagnostic = format.diagnose({ subject, version, consequence, key: this.type })
    this.node.report(diagnostic)
    return diagnostic.message
  }

  /** Reports each incompatible peer at most once a minute. */
  noteIncompatiblePeer(report: Report): void {
    if (this.#warnings.tryAcquire(report.message, this.node.scheduler.now())) this.node.report(report)
  }

  /** Reports an RPC that a peer's release has added or changed without raising the version of the format. */
  noteUnreadableRpc(peer: PeerName, name: string): void {
    const subject = `the RPC ${show(name)} of ${peer}`
    const consequence = `this process refuses it, and calls of the entities ${show(this.type)} may time out`
    const { version } = entitiesFormat
    this.node.report(entitiesFormat.diagnose({ subject, version, consequence, peer, key: this.type }))
  }

  /** Reports a problem without a rate limit. */
  report(kind: Diagnostic['kind'], detail: string): void {
    this.node.report({ kind, key: this.type, message: `the entities ${show(this.type)}: ${detail}` })
  }
}
