import { readlinkSync, realpathSync } from 'node:fs'
import { dirname, resolve } from 'node:path'

/** Ends a cycle of links. Opening the file then fails with `ELOOP`. */
const maxLinks = 40

/**
 * Returns the file that a symlink leads to, or the path itself if it isn't one. Unlike `realpathSync`, it also works if
 * the file doesn't exist yet.
 */
export const linkTargetOf = (path: string, linksLeft = maxLinks): string => {
  try {
    return linksLeft === 0
      ? path
      : linkTargetOf(resolve(realpathSync(dirname(path)), readlinkSync(path)), linksLeft - 1)
  } catch {
    return path
  }
}
