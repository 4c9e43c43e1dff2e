const nothing = { cpuUs: 0, bytes: 0, digests: 0, rounds: 0, digestPeers: 0, evaluations: 0, falseFailures: 0 }

/** Counters of work. `digestPeers` is the total number of peers in the digests of all rounds. */
export type Work = Record<keyof typeof nothing, number>

const kinds = Object.keys(nothing) as (keyof Work)[]

export const noWork = (): Work => ({ ...nothing })

/** Adds up each counter. */
export const sumOf = (works: readonly Work[]): Work => {
  const sum = noWork()
  for (const work of works) for (const kind of kinds) sum[kind] += work[kind]
  return sum
}

/** The difference between two readings. */
export const workSince = (before: Work, after: Work): Work => {
  const work = { ...after }
  for (const kind of kinds) work[kind] -= before[kind]
  return work
}
