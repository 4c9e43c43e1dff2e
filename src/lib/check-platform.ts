import { EMPTY, sequenceEqual } from 'rxjs'
import { ConfigError } from './errors.js'
import { isTooOld, oldestVersions, supported } from './oldest-versions.js'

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
  if (isTooOld('Node', node))
    throw new ConfigError(`grapevine-rx needs ${supported('Node')}, not ${node}. Upgrade Node`)
  // Bun and Deno claim a Node version, but don't share its limitations.
  const isNode = bun === undefined && deno === undefined
  if (isNode && parseInt(node, 10) > 20 && isTooOld('Node 22', node))
    throw new ConfigError(
      `grapevine-rx doesn't support Node ${node}. Upgrade to Node ${oldestVersions['Node 22']} or later`,
    )
  if (isRxjsTooOld())
    throw new ConfigError(
      `grapevine-rx needs ${supported('rxjs')}, but the installed version is older. Run: npm install rxjs@7`,
    )
}
