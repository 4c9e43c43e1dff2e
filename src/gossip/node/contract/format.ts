import type { CoreDiagnostic } from '../../core/state/events.js'
import { show } from '../../../lib/show.js'

/** Describes data in a format this node can't read. */
export interface Unreadable extends Pick<CoreDiagnostic, 'peer' | 'key'> {
  /** What the data is, such as `the record for job "report"`. Shown in the inspector, so it must not include values. */
  readonly subject: string
  /** The format version that the data declares. See `versionOf`. */
  readonly version: unknown
  /** What happens as a result, such as `this node does not run the job`. */
  readonly consequence: string
}

/**
 * Returns the format version of an announcement, header or record. Every release stores it in the `format` property.
 */
export const versionOf = (json: unknown): unknown => (Object(json) as { readonly format?: unknown }).format

/**
 * A data format shared with other releases, whether on the wire, in gossip or on disk. Each release reads and writes a
 * single version.
 *
 * Never treat unreadable data as missing. Keep it, skip anything that depends on it, and notify the operator.
 *
 * @see docs/internals/protocol.md#feature-formats
 */
export class Format {
  /** @param name Also used for the golden file: `test/compatibility/formats/NAME-vVERSION.json`. */
  constructor(
    readonly name: string,
    readonly version: number,
  ) {}

  /**
   * Describes the mismatch, including both versions. Use this as the error message when there's a caller to throw to.
   */
  explain({ subject, version, consequence }: Unreadable): string {
    const problem =
      version === this.version
        ? `claims to be version ${this.version} of the "${this.name}" format, but does not match this release's definition of that version`
        : `${version === undefined ? 'is damaged or uses an unspecified version' : `uses version ${show(version)}`} of the "${this.name}" format, but this release reads only version ${this.version}`
    return `${subject} ${problem}, so ${consequence}; run a release that can read it`
  }

  /**
   * Builds a diagnostic for `report`. The node emits identical diagnostics at most once a minute, so callers don't need
   * to deduplicate.
   */
  diagnose({ subject, version, consequence, ...about }: Unreadable): CoreDiagnostic<'unknown-format'> {
    return { kind: 'unknown-format', message: this.explain({ subject, version, consequence }), ...about }
  }
}
