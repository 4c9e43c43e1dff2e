import { readFileSync, readlinkSync } from 'node:fs'
import { hostname } from 'node:os'
import { fnv } from '../../../lib/pure/hash.js'
import { randomId } from '../../../lib/random.js'

let id: string | undefined

/** Returns an ID that only processes that can see each other's PIDs share. */
export const hostId = (): string => {
  id ??= (fnv(hostname() + pidSpace()) >>> 0).toString(16)
  return id
}

/** Tells apart containers and cloned machines that have the same host name. Returns a unique text if we can't tell. */
const pidSpace = (): string => {
  // Deno would prompt for permission to read `/proc`, or to check a PID.
  if ('Deno' in globalThis) return randomId()
  if (process.platform !== 'linux') return ''
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'utf8') + readlinkSync('/proc/self/ns/pid')
  } catch {
    return randomId()
  }
}
