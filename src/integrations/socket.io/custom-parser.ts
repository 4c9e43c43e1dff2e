import { types } from 'node:util'
import type { Namespace } from '../../gossip/index.js'
import type { EventData } from './socket-io.js'

/**
 * Reports an event that JSON would alter. Servers exchange events as JSON, so with a custom parser that preserves more
 * types, clients on other servers could get a different value than local ones.
 */
export const reportJsonConversion = (gossipNamespace: Namespace, data: EventData): void => {
  const type = convertedTypeIn(data, new Set())
  if (type === undefined) return
  const message = `a Socket.IO event contains ${type}, which is converted to JSON for clients on other servers even though you use a custom parser; convert the value before you emit it`
  gossipNamespace.report({ kind: 'value-converted', message })
}

/** Describes the first part of a value that JSON does not preserve. */
const convertedTypeIn = (value: unknown, visited: Set<object>): string | undefined => {
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : String(value)
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value) || visited.has(value)) return undefined
  if (types.isDate(value)) return 'a Date'
  if (types.isMap(value) || types.isSet(value)) return 'a Map or a Set'
  visited.add(value)
  for (const child of Object.values(value)) {
    const type = convertedTypeIn(child, visited)
    if (type !== undefined) return type
  }
  return undefined
}
