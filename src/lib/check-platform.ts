import { AsyncLocalStorage } from 'node:async_hooks'
import { EMPTY, sequenceEqual } from 'rxjs'
import { captureContext } from './async-context.js'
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
 * Whether Node runs with `--no-async-context-frame`, which would let callbacks see another request's stores. The flag
 * has several sources and spellings, so we test its effect: `enterWith` outlasts the call that made it.
 */
const lacksContextFrames = (): boolean => {
  const storage = new AsyncLocalStorage<true>()
  const context = captureContext()
  context.runInAsyncScope(() => storage.enterWith(true))
  return context.runInAsyncScope(() => storage.getStore()) === true
}

interface RuntimeVersions {
  readonly node: string
  readonly bun?: string
  readonly deno?: string
}

/**
 * Refuses an outdated Node or RxJS, which package managers may install with only a warning, and an unsupported flag.
 * The built package calls this when it loads; see `scripts/build-plugins.mjs`.
 */
export const checkPlatform = ({ node, bun, deno }: RuntimeVersions): void => {
  // Bun and Deno claim a Node version, but it says little about what they support.
  const isNode = bun === undefined && deno === undefined
  if (isNode && isTooOld('Node', node))
    throw new ConfigError(`grapevine-rx needs ${supported('Node')}, not ${node}. Upgrade Node`)
  if (isNode && lacksContextFrames())
    throw new ConfigError(
      "grapevine-rx can't keep requests' AsyncLocalStorage stores apart with --no-async-context-frame. Remove that flag",
    )
  if (isRxjsTooOld())
    throw new ConfigError(
      `grapevine-rx needs ${supported('rxjs')}, but the installed version is older. Run: npm install rxjs@7`,
    )
}
