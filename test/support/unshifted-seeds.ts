/**
 * Makes the enclosing `describe` or file ignore SEED_SHIFT in its tests and hooks. Use it only for tests of one exact
 * run, such as a transcript, never for a test that happens to fail with other seeds.
 */
export function useUnshiftedSeeds(): void {
  const shift = process.env['SEED_SHIFT'] ?? '0'
  beforeAll(() => {
    process.env['SEED_SHIFT'] = '0'
  })
  afterAll(() => {
    process.env['SEED_SHIFT'] = shift
  })
}
