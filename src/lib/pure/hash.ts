/**
 * FNV-1a over UTF-16 code units. Pass `from` to continue a hash. Similar strings get correlated hashes; see `mixed`.
 */
export const fnv = (text: string, from = 0x811c9dc5): number => {
  let hash = from
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193)
  return hash
}

/**
 * Applies MurmurHash3's finalizer, which turns correlated hashes into unrelated numbers from 0 to 2 ** 32 - 1.
 *
 * Mix hashes before you rank or sum them. If you sum CRCs or raw values instead, two changes often cancel out.
 */
export const mixed = (hash: number): number => {
  let bits = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35)
  return (bits ^ (bits >>> 16)) >>> 0
}

/**
 * Rendezvous hashing (Thaler and Ravishankar 1996): sorts names by descending score for a key. The first name in the
 * result owns the key.
 *
 * The input order doesn't matter, and adding or removing a name only moves that name's keys.
 */
export const rankedByScore = (key: string, names: readonly string[]): string[] => {
  const keyHash = fnv(key)
  return names
    .map((name) => ({ name, score: mixed(fnv(name, keyHash)) }))
    .sort((a, b) => b.score - a.score || (a.name < b.name ? -1 : 1))
    .map(({ name }) => name)
}

/**
 * Returns the top name from `rankedByScore` without sorting, since applications may look up an owner on every request.
 */
export const highestScoring = (key: string, names: readonly string[]): string | undefined => {
  const keyHash = fnv(key)
  let best = undefined as string | undefined
  let bestScore = -1
  for (const name of names) {
    const score = mixed(fnv(name, keyHash))
    if (score < bestScore || (score === bestScore && name > (best as string))) continue
    best = name
    bestScore = score
  }
  return best
}
