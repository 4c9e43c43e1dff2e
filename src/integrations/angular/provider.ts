import { type EnvironmentProviders, makeEnvironmentProviders, VERSION } from '@angular/core'
import { synchronous } from '../../lib/awaited.js'
import { isTooOld, oldestVersions } from '../../lib/oldest-versions.js'
import { CONNECTION, Connection } from './connection.js'
import { checked, type GossipFeedOptions, type GossipFeedStream } from './feed-options.js'

/**
 * Connects the application to a feed. All signals share one connection, which opens when something first injects one of
 * them.
 *
 * @param options The options, or a function that returns them. The function must be synchronous. It runs once, in an
 * injection context.
 * @throws `Error` if Angular is older than version 20; `ConfigError` if the schema is a single validator, or if
 * `headers` is given without `user`. In a browser, the first injection throws a `ConfigError` if `url` isn't a
 * string.
 * @example provideGossip(() => ({ url: inject(AppConfig).feedUrl }))
 * @example bootstrapApplication(App, { providers: [provideGossip({ url: '/feed' })] })
 * @example provideGossip({ feed$: clusterFeed(cluster.start('gateway'), { keys: 'all' }) })
 */
export const provideGossip = (
  options: GossipFeedOptions | GossipFeedStream | (() => GossipFeedOptions | GossipFeedStream),
): EnvironmentProviders => {
  if (isTooOld('@angular/core', VERSION.full)) {
    throw new Error(
      `grapevine-rx/angular needs Angular ${oldestVersions['@angular/core']} or later, not ${VERSION.full}. Run: ng update @angular/core @angular/cli`,
    )
  }
  if (typeof options !== 'function') checked(options)
  const advice = 'load the configuration before anything injects the feed'
  const useFactory = () =>
    new Connection(
      typeof options === 'function'
        ? checked(synchronous('the function passed to provideGossip', options(), advice))
        : options,
    )
  return makeEnvironmentProviders([{ provide: CONNECTION, useFactory }])
}
