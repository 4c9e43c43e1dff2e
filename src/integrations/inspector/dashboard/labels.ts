const maxLength = 30

/** The characters Kubernetes uses for the random parts of pod names, chosen so they can't spell words. */
const random = '[bcdfghjklmnpqrstvwxz2456789]'
const replicaSetHash = new RegExp(`-${random}{6,10}-(?=${random}{5}\\b)`)

/** Matches a hostname's domain, but not the tail of an IP address. */
const domain = /(?<=^[^.:]+)\.[\w.-]*[a-z](?=:\d+$|$)/i
/**
 * Matches everything after the first eight digits of a UUID, container id or task id. Other tools shorten ids the same
 * way.
 */
const restOfId = /(?<=\b[\da-f]{8})[\da-f-]{16,}/i

/**
 * Shortens node names, keeping the parts that tell them apart. Names whose labels would collide aren't shortened.
 *
 * @example labelsOf(['orders-7d9f8c6b5-x2k4p', 'web-0', 'ip-10-0-3-17.ec2.internal']) // orders…x2k4p, web-0, ip-10-0-3-17
 */
export const labelsOf = (names: Iterable<string>): ReadonlyMap<string, string> => {
  const unique = [...new Set(names)]
  const ports = new Set(unique.map((name) => /[^:]:(\d+)$/.exec(name)?.[1]))
  const hasCommonPort = unique.length > 1 && ports.size === 1 && !ports.has(undefined)
  const labels = unique.map((name) => [name, shorten(hasCommonPort ? name.replace(/:\d+$/, '') : name)] as const)
  const uses = new Map<string, number>()
  for (const [, label] of labels) uses.set(label, (uses.get(label) ?? 0) + 1)
  return new Map(labels.map(([name, label]) => [name, uses.get(label) === 1 ? label : name]))
}

const shorten = (name: string): string => {
  const label = name.replace(domain, '').replace(replicaSetHash, '…').replace(restOfId, '…')
  return label.length > maxLength ? `${label.slice(0, 12)}…${label.slice(13 - maxLength)}` : label
}
