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

/**
 * Refuses an outdated Node or RxJS, which package managers may install with only a warning. The built package calls
 * this when it loads; see `scripts/build-plugins.mjs`.
 */
export const checkPlatform = (nodeVersion: string): void => {
  if (isTooOld('Node', nodeVersion))
    throw new ConfigError(`grapevine-rx needs ${supported('Node')}, not ${nodeVersion}. Upgrade Node`)
  if (isRxjsTooOld())
    throw new ConfigError(
      `grapevine-rx needs ${supported('rxjs')}, but the installed version is older. Run: npm install rxjs@7`,
    )
}
