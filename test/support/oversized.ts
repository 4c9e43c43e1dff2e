/**
 * Returns 27 objects that each refer to the next one twice, and would be over a gigabyte as JSON. Reading more than
 * `maxReads` of their properties throws, so a walk that doesn't stop fails its test instead of exhausting the heap.
 */
export const sharedGraph = (maxReads: number): object => {
  let reads = 0
  const linkTo = (next: object): object => ({
    get build() {
      reads += 1
      if (reads > maxReads) throw new Error(`read more than ${maxReads} objects`)
      return next
    },
    test: next,
    note: 'x'.repeat(100),
  })
  return Array.from({ length: 26 }).reduce(linkTo, {})
}
