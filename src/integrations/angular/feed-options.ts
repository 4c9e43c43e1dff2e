import type { Observable } from 'rxjs'
import type { ClusterFeedMessage } from '../../gossip/feed/message.js'
import type { Awaitable } from '../../lib/awaited.js'
import { ConfigError } from '../../lib/errors.js'
import { misspellingIn } from '../../lib/pure/spelling.js'
import { bareValidatorMessage, isCodec, type Schema } from '../../lib/schema.js'

/** Where to find the cluster feed, and how the browser authenticates. */
export interface GossipFeedOptions {
  /** The URL that serves a `clusterFeed` as server-sent events. Can be absolute or relative to the page. */
  readonly url: string
  /**
   * Returns the id of the user who is logged in, or `undefined` for nobody. When the id changes, the client
   * immediately clears its data and reconnects. After a logout, it sends neither cookies nor the last user's token until
   * someone logs in.
   *
   * Required for any login. Without it, the client sends no cookies, HTTP Basic credentials or, in Firefox, TLS client
   * certificate, and refuses `headers` and `withCredentials`. If every login reloads the page, as with a login proxy,
   * you can return a constant.
   *
   * It runs like a `computed`, in an injection context, so it must be synchronous and have no side effects. If it
   * doesn't read a signal, the client notices a change with the feed's next message.
   *
   * @example () => inject(Session).userId()
   */
  readonly user?: (() => string | number | null | undefined) | undefined
  /**
   * Returns the headers for each connection attempt. Runs in an injection context, and can be async, so it can renew an
   * expired token. If the function throws, the error is reported to the `ErrorHandler` once and the client keeps
   * retrying.
   *
   * When the headers change, the client reconnects and keeps its data until the new snapshot arrives. To notice a
   * change, it follows the signals that the function reads before its first `await`, and the later values of an
   * Observable that it returns.
   *
   * @example () => ({ authorization: `Bearer ${inject(Session).token()}` })
   */
  readonly headers?: (() => Awaitable<Record<string, string>>) | undefined
  /** Whether to send cookies to a cross-origin feed too. Requires `user`. Default `false`. */
  readonly withCredentials?: boolean | undefined
  /**
   * The node's schema, whose io-ts codecs decode member values. Invalid values are hidden, and each codec's first error
   * is reported to the `ErrorHandler`. Output from Standard Schema validators arrives as JSON and isn't validated
   * again.
   */
  readonly schema?: Schema | undefined
}

/** Supplies a feed directly instead of over HTTP, for example from a simulated or replayed node in a test. */
export interface GossipFeedStream extends Pick<GossipFeedOptions, 'schema'> {
  /**
   * The result of `clusterFeed`. Messages are round-tripped through JSON, as they would be over a network. When the
   * feed ends, the connection becomes `lost` and any error goes to the `ErrorHandler`. Presence topics come from the
   * feed's own `url` option, regardless of what the page requests.
   */
  readonly feed$: Observable<ClusterFeedMessage>
}

/** Returns the options that could still have an effect, so that another field isn't mistaken for one that couldn't. */
const optionNamesFor = (options: object): readonly string[] => {
  if ('feed$' in options && options.feed$ !== undefined) return ['schema']
  return ['url', 'user', 'headers', 'withCredentials', 'schema', ...('url' in options ? [] : ['feed$'])]
}

export const checked = <O extends Partial<GossipFeedOptions>>(options: O): O => {
  const misspelling = misspellingIn('provideGossip', options, optionNamesFor(options))
  if (misspelling !== undefined) throw new ConfigError(misspelling)
  if (isCodec(options.schema)) throw new ConfigError(bareValidatorMessage)
  if (options.user !== undefined && typeof options.user !== 'function')
    throw new ConfigError(
      `option "user" of provideGossip must be a function that returns the user's id, but its type is ${typeof options.user}`,
    )
  if (typeof options.withCredentials === 'string')
    throw new ConfigError('option "withCredentials" of provideGossip must be true or false, not a string')
  if (options.user !== undefined) return options
  // Credentials alone can't tell us whether they were renewed, or whether the data we hold belongs to someone else.
  if (typeof options.headers === 'function') throw needsUserError('headers')
  if (options.withCredentials === true) throw needsUserError('withCredentials')
  return options
}

const userAdvice = 'add user: () => inject(Session).userId()'

const needsUserError = (option: string): Error =>
  new ConfigError(
    `option "${option}" of provideGossip also needs "user", so that the page can drop its data when the login changes; ${userAdvice}`,
  )

/** Explains why a feed may have turned away a page that has no `user`. */
export const missingUserError = (cause: Error): Error =>
  new Error(
    `the page sends its feed no cookies or other credentials, because provideGossip has no "user" option; if the feed needs a login, ${userAdvice} (${cause.message})`,
    { cause },
  )

/** Explains why a page that has no `user` may never have reached its feed. Browsers don't tell us which cause it is. */
export const neverConnectedError = (cause: Error): Error =>
  new Error(
    `the page can't connect to its feed (${cause.message}); either the server is unreachable or rejects the request, so check the "url" option, or it needs a TLS client certificate, which Firefox sends only if provideGossip has the "user" option, so add user: () => 'me'`,
    { cause },
  )

export const hasOwnFeed = (options: GossipFeedOptions | GossipFeedStream): options is GossipFeedStream =>
  (options as Partial<GossipFeedStream>).feed$ !== undefined

/** Throws if the URL is missing, for example because the configuration hasn't loaded. We'd request `/undefined`. */
export const checkUrl = (url: unknown): void => {
  if (typeof url === 'string' || url instanceof URL) return
  const advice =
    "if it's only known at runtime, load it first and use provideGossip(() => ({ url: inject(Config).url }))"
  throw new ConfigError(`option "url" of provideGossip must be a string, but its type is ${typeof url}; ${advice}`)
}
