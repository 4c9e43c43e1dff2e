import { type EnvironmentProviders, makeEnvironmentProviders, VERSION } from '@angular/core'
import { synchronous } from '../../lib/awaited.js'
import { isTooOld, oldestVersions } from '../../lib/oldest-versions.js'
import { CONNECTION, Connection } from './connection.js'
import { checked, type GossipFeedOptions, type GossipFeedStream } from './feed-options.js'

/**
 * Connects the application to a feed. All signals share one connection, which opens when something first injects one of
 * them.
 *
 * Load any configuration that the options need before that, for example in `provideAppInitializer`. A function that
 * returns the options also runs during server-side rendering, where globals such as `location` are missing.
 *
 * The `user` may change before the credentials do. If another user starts with the last user's token, the client waits
 * up to 2 s for a new one, then connects anyway, and clears its data again when it finds one. Guests who need
 * credentials after a logout need an id too. Whenever the data is cleared, `updates$` emits `deleted` with the reason
 * `missed` for each value.
 *
 * A header other than `authorization` might select different data, so after one changes, the client drops its data if
 * the connection fails. If `headers` changes a signal that it also reads, read that signal with `untracked`, or the
 * client backs off to one call every 5 to 10 s.
 *
 * @param options The options, or a function that returns them. The function must be synchronous. It runs once, in an
 * injection context.
 * @throws `Error` if Angular is older than version 20; `ConfigError` if the schema is a single validator, or if
 * `headers` or `withCredentials` is given without `user`. In a browser, the first injection throws a `ConfigError` if
 * `url` isn't a string.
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
