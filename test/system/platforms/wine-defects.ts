/** A way in which Wine 8 differs from Windows. */
export interface Defect {
  readonly description: string
  /** The full titles of the tests that this defect can cause to fail. The CI workflow runs them on real Windows. */
  readonly tests: readonly string[]
}

export const wineDefects: readonly Defect[] = [
  {
    description:
      'If both ends of a connection run under Wine, a reset can arrive as an orderly end, without ECONNRESET.',
    tests: [
      'connection errors: the transport keeps receiving after many connections are reset mid-message',
      "connection errors: replying on a connection that was reset doesn't throw",
    ],
  },
]
