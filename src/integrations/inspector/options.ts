import type { Registry } from 'prom-client'
import { isObservable } from 'rxjs'
import type { Expiry, MapFeedOptions } from '../../index.js'
import type { Jobs } from '../../jobs/index.js'
import { ConfigError } from '../../lib/errors.js'
import { isLoopback } from '../../lib/hosts.js'
import { checkMaps } from '../feed/checks.js'

/** Where the inspector listens, who may use it, and what it shows. */
export interface InspectorOptions {
  /** Default 0: any free port. */
  readonly port?: number | undefined
  /** The address to listen on. Default `127.0.0.1`, which only this machine reaches. Any other needs a `token`. */
  readonly host?: string | undefined
  /**
   * The password of the inspector: at least 16 letters, digits and symbols. Programs send it as `Authorization: Bearer TOKEN`. Browsers ask for it:
   * any user name, and the token as password. Requests that change something always need a token.
   */
  readonly token?: string | undefined
  /**
   * The registry of prom-client that `/metrics` serves. Default: a new one, with the metrics of this node only. Pass yours to serve
   * them together.
   */
  readonly registry?: Registry | undefined
  /**
   * The shared maps to show, by name, as for `clusterFeed`. Requests with the token may also change them. Both apply only to the
   * `keys` of a map.
   *
   * @defaultValue None, because a map may hold secrets.
   * @example { flags: { from: flags, keys: 'all' }, settings: { from: settings, keys: ['region'] } }
   */
  readonly maps?: Readonly<Record<string, InspectedMap>> | undefined
  /**
   * The result of `createJobs`. The dashboard then shows the last runs of the jobs of all nodes, with the messages of their errors.
   *
   * @defaultValue No jobs are shown.
   */
  readonly jobs?: Pick<Jobs, 'statuses$'> | undefined
}

/** A shared map in the option `maps` of an inspector. */
export interface InspectedMap extends MapFeedOptions {
  /** The result of `createSharedMap`. */
  readonly from: MapFeedOptions['from'] & {
    readonly isReady: boolean
    set(key: never, value: never, expiry?: Expiry): void
    delete(key: never): void
    replicated(): Promise<number>
  }
}

/** Printable ASCII without spaces, which every client can send in a header. */
const usableToken = /^[!-~]{16,}$/
const advice = 'at least 16 letters, digits and symbols, for example from: openssl rand -hex 16'

/** Throws a `ConfigError` if the options would allow access from other machines without a strong token. */
export const checkAccess = (host: string, token: string | undefined): void => {
  if (token === undefined && !isLoopback(host)) {
    throw new ConfigError(
      `the inspector needs a "token" to listen on ${host}, which other machines can reach: ${advice}`,
    )
  }
  if (token !== undefined && !usableToken.test(token)) {
    throw new ConfigError(
      `the "token" of the inspector is too short, or contains a space or a letter outside ASCII: it needs ${advice}`,
    )
  }
}

/** Throws a `ConfigError` now for what would otherwise fail when somebody opens the dashboard, which may be during an incident. */
export const checkShown = ({ maps, jobs }: Pick<InspectorOptions, 'maps' | 'jobs'>): void => {
  checkMaps(maps)
  if (jobs !== undefined && !isObservable(jobs.statuses$)) {
    throw new ConfigError('option "jobs" must be the result of createJobs')
  }
}
