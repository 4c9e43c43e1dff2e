const units = [
  ['d', 86_400],
  ['h', 3600],
  ['min', 60],
  ['s', 1],
] as const

/** A duration in its two largest units, such as `3 d 4 h`. */
export const formatDuration = (ms: number): string => {
  let seconds = Math.max(0, Math.floor(ms / 1000))
  const parts: string[] = []
  for (const [unit, size] of units) {
    const count = Math.floor(seconds / size)
    seconds -= count * size
    if (count > 0 || parts.length > 0 || unit === 's') parts.push(`${count} ${unit}`)
  }
  return parts.slice(0, 2).join(' ')
}
