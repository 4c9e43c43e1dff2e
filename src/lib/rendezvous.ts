/**
 * Rendezvous hashing (Thaler and Ravishankar 1996): returns the name with the highest score for a key.
 *
 * The order of the names does not matter. Adding or removing a name moves only the keys of that name.
 */
export const highestScoring = (key: string, names: Iterable<string>): string | undefined => {
  const keyHash = hash(firstHash, key)
  let best: string | undefined
  let bestScore = -1
  for (const name of names) {
    const score = mixed(hash(keyHash, name))
    if (score < bestScore || (score === bestScore && name > (best as string))) continue
    best = name
    bestScore = score
  }
  return best
}

/** All names by falling score. The first is that of `highestScoring`, and each would be it without the names before it. */
export const rankedByScore = (key: string, names: readonly string[]): string[] => {
  const keyHash = hash(firstHash, key)
  return names
    .map((name) => ({ name, score: mixed(hash(keyHash, name)) }))
    .sort((a, b) => b.score - a.score || (a.name < b.name ? -1 : 1))
    .map(({ name }) => name)
}

const firstHash = 0x811c9dc5

/** FNV-1a over UTF-16 units, continued from another hash. */
const hash = (from: number, text: string): number => {
  let value = from
  for (let i = 0; i < text.length; i++) value = Math.imul(value ^ text.charCodeAt(i), 0x01000193)
  return value
}

/** The last step of MurmurHash3: names that differ in one character get unrelated scores. */
const mixed = (value: number): number => {
  let bits = Math.imul(value ^ (value >>> 16), 0x85ebca6b)
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35)
  return (bits ^ (bits >>> 16)) >>> 0
}
