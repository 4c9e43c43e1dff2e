import { EMPTY, sequenceEqual } from 'rxjs'
import { ConfigError } from './errors.js'
import { isTooOld, supported } from './oldest-versions.js'

/** Tests a feature instead of reading the version number, because a bundle has no `package.json`. */
const isRxjsTooOld = (): boolean => {
  let acceptsArray = false
  try {
    const complete = (): void => {
      acceptsArray = true
    }
    EMPTY.pipe(sequenceEqual([])).subscribe({ complete, error: () => undefined })
  } catch {
    // Before 7.2, 'rxjs' doesn't export operators.
  }
  return !acceptsArray
}

interface RuntimeVersions {
  readonly node: string
  readonly bun?: string
  readonly deno?: string
}

/**
 * Refuses an outdated Node or RxJS, which package managers may install with only a warning. The built package calls
 * this when it loads; see `scripts/build-plugins.mjs`.
 */
export const checkPlatform = ({ node, bun, deno }: RuntimeVersions): void => {
  // Bun and Deno claim a Node version, but it says little about what they support.
  const isNode = bun === undefined && deno === undefined
  if (isNode && isTooOld('Node', node))
    throw new ConfigError(`grapevine-rx needs ${supported('Node')}, not ${node}. Upgrade Node`)
  if (isRxjsTooOld())
    throw new ConfigError(
      `grapevine-rx needs ${supported('rxjs')}, but the installed version is older. Run: npm install rxjs@7`,
    )
}
