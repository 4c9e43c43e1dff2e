import { BindError } from './errors.js'

/** A port, or a range like `'9000-9015'`, of which the first free port is taken. */
export type Ports = number | string

const maxPorts = 1000
const highestPort = 65_535

/** The ports in their order; `undefined` if it is neither a port nor a range of at most 1000 ports. */
export const portsOf = (ports: unknown): readonly number[] | undefined => {
  if (typeof ports === 'number')
    return Number.isInteger(ports) && ports >= 0 && ports <= highestPort ? [ports] : undefined
  const [, from, to] = (typeof ports === 'string' && /^(\d{1,5})-(\d{1,5})$/.exec(ports)) || []
  const [first, last] = [Number(from), Number(to)]
  if (!(first >= 1 && first <= last && last <= highestPort && last - first < maxPorts)) return undefined
  return Array.from({ length: last - first + 1 }, (_, i) => first + i)
}

/** Describes the valid values in error messages. */
export const portsDescription = 'a whole number from 0 to 65535, or a range like "9000-9015"'

/** Listens on the first port that is not in use. Rejects with the `BindError` of the last one. */
export const listenOnFirstFree = async <T>(
  ports: readonly number[],
  listen: (port: number) => Promise<T>,
): Promise<T> => {
  const [port = 0, ...others] = ports
  try {
    return await listen(port)
  } catch (cause) {
    const isInUse =
      cause instanceof BindError && (cause.cause as NodeJS.ErrnoException | undefined)?.code === 'EADDRINUSE'
    if (!isInUse || others.length === 0) throw cause
    return listenOnFirstFree(others, listen)
  }
}
