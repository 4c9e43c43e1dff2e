/** FNV-1a over UTF-16 units. It continues another hash if it gets one. Similar texts have related hashes: see `mixed`. */
export const fnv = (text: string, from = 0x811c9dc5): number => {
  let hash = from
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193)
  return hash
}

/**
 * The last step of MurmurHash3: related hashes become unrelated numbers from 0 to 2 ** 32 - 1.
 *
 * Mix hashes before you rank or sum them. In a sum of CRCs, or of the values themselves, two changes often cancel out.
 */
export const mixed = (hash: number): number => {
  let bits = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35)
  return (bits ^ (bits >>> 16)) >>> 0
}
