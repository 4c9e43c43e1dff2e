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
      'bursts of errors connections reset in the middle of a message do not end the receive loop',
      'bursts of errors answers to a connection that was reset do nothing',
    ],
  },
]
