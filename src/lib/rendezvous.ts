import { fnv, mixed } from './hash.js'

/**
 * Rendezvous hashing (Thaler and Ravishankar 1996): returns the names by their falling score for a key. The first one owns the key.
 *
 * The order of the given names does not matter. Adding or removing a name moves only the keys of that name.
 */
export const rankedByScore = (key: string, names: readonly string[]): string[] => {
  const keyHash = fnv(key)
  return names
    .map((name) => ({ name, score: mixed(fnv(name, keyHash)) }))
    .sort((a, b) => b.score - a.score || (a.name < b.name ? -1 : 1))
    .map(({ name }) => name)
}

/** The first name of `rankedByScore`, without sorting. An application may ask for an owner with each request. */
export const highestScoring = (key: string, names: readonly string[]): string | undefined => {
  const keyHash = fnv(key)
  let [best, bestScore] = [undefined as string | undefined, -1]
  for (const name of names) {
    const score = mixed(fnv(name, keyHash))
    if (score < bestScore || (score === bestScore && name > (best as string))) continue
    best = name
    bestScore = score
  }
  return best
}
