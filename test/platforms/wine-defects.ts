/** A way in which Wine 8 differs from Windows. */
export interface Defect {
  readonly description: string
  /** The full titles of the tests that it can fail. The workflow runs them on Windows. */
  readonly tests: readonly string[]
}

export const wineDefects: readonly Defect[] = []
