import type { CoreDiagnostic } from '../../core/state/events.js'
import { show } from '../../../lib/show.js'

/** Data that a node has found and cannot read. */
export interface Unreadable extends Pick<CoreDiagnostic, 'peer' | 'key'> {
  /** Names the unreadable data, such as `the record of the job "report"`. The inspector shows it, so it quotes no values. */
  readonly subject: string
  /** The version that the data names: see `versionOf`. */
  readonly version: unknown
  /** What this node does instead of using the data: `this node does not run the job`. */
  readonly consequence: string
}

/** The version that an announcement, a header or a record names. It is the property `format` in all releases. */
export const versionOf = (json: unknown): unknown => (Object(json) as { readonly format?: unknown }).format

/**
 * A format that other releases read, too: on the wire, in gossip or in a file. A release reads and writes one version of it.
 *
 * Data that a node cannot read never counts as absent. The node keeps it, does nothing that depends on it, and tells the operator.
 *
 * @see docs/internals/protocol.md#formats-of-the-features
 */
export class Format {
  /** @param name Also names the file of its golden examples: `test/compatibility/formats/NAME-vVERSION.json`. */
  constructor(
    readonly name: string,
    readonly version: number,
  ) {}

  /** Names both versions. Use it for an error, if a caller can receive one. */
  explain({ subject, version, consequence }: Unreadable): string {
    const problem =
      version === this.version
        ? `names version ${this.version} of the format "${this.name}", but does not match version ${this.version} of this release`
        : `has ${version === undefined ? 'no version' : `version ${show(version)}`} of the format "${this.name}", but this release reads only version ${this.version}`
    return `${subject} ${problem}, so ${consequence}; run a release that reads it`
  }

  /** The diagnostic for `report`. A node emits equal ones at most once a minute, so the caller need not remember them. */
  diagnose({ subject, version, consequence, ...about }: Unreadable): CoreDiagnostic<'unknown-format'> {
    return { kind: 'unknown-format', message: this.explain({ subject, version, consequence }), ...about }
  }
}
