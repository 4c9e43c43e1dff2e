import { fnv, mixed } from './hash.js'

/**
 * Rendezvous hashing (Thaler and Ravishankar 1996): returns the name with the highest score for a key.
 *
 * The order of the names does not matter. Adding or removing a name moves only the keys of that name.
 */
export const highestScoring = (key: string, names: Iterable<string>): string | undefined => {
  const keyHash = fnv(key)
  let best: string | undefined
  let bestScore = -1
  for (const name of names) {
    const score = mixed(fnv(name, keyHash))
    if (score < bestScore || (score === bestScore && name > (best as string))) continue
    best = name
    bestScore = score
  }
  return best
}

/** All names by falling score. The first is that of `highestScoring`, and each would be it without the names before it. */
export const rankedByScore = (key: string, names: readonly string[]): string[] => {
  const keyHash = fnv(key)
  return names
    .map((name) => ({ name, score: mixed(fnv(name, keyHash)) }))
    .sort((a, b) => b.score - a.score || (a.name < b.name ? -1 : 1))
    .map(({ name }) => name)
}
