import { messageOf } from '../../../lib/show.js'

/** Describes a failed file call. Node's permission model leaves the path out of its message, so we add it. */
export const fileProblemOf = (cause: unknown): string => {
  const { resource } = Object(cause) as { readonly resource?: unknown }
  return messageOf(cause) + (typeof resource === 'string' ? ` The path to allow is ${resource}` : '')
}
