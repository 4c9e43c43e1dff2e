// Keeps one user's credentials from fetching data for the next. Applications often change the id first, as in
// `userId.set(undefined); await http.post('/logout')`.
import { map, type Observable, of, switchMap, timer } from 'rxjs'
import { changedNames, type HeaderValues } from './feed-headers.js'
import { type FeedUser, isNobody, type Login } from './feed-user.js'

/**
 * How long a new user's first request waits for the last user's credentials to change. We can't wait forever, because
 * they may have changed before the id did, or be the same for everyone.
 */
const handoverMs = 2000

/** What a connection attempt's headers mean for the data on the page. */
interface Listener {
  /** A header other than `authorization` changed, so the request may select different data, such as another tenant's. */
  readonly onOutdated: () => void
  /** The data was fetched with the last user's credentials, which have only now been replaced. */
  readonly onHandover: () => void
}

/** Decides what the requests of one login send. */
interface LoginRequests {
  readonly omitsCookies: boolean
  /** Returns the headers for one attempt, given a function that asks the application for them. */
  headers$(read$: () => Observable<HeaderValues>): Observable<HeaderValues>
}

/** Remembers the credentials that we last sent for a user, across logins. */
export class FeedCredentials {
  #last: { readonly id: unknown; readonly credentials: HeaderValues } | undefined

  constructor(
    private readonly user: FeedUser,
    private readonly listener: Listener,
  ) {}

  requestsOf(login: Login): LoginRequests {
    const { id } = login
    const isGuest = isNobody(login)
    if (!isGuest) this.#last ??= { id, credentials: {} }
    const isLoggedOut = isGuest && this.#last !== undefined
    let previous: HeaderValues | undefined
    let wasInherited = false

    const accept = (values: HeaderValues): HeaderValues => {
      const inherited = this.#inheritedNames(id, values)
      const isInherited = inherited.length > 0 && !isGuest
      if (wasInherited && !isInherited) this.listener.onHandover()
      if (previous && changedNames(previous, values).some((name) => name !== 'authorization'))
        this.listener.onOutdated()
      previous = values
      wasInherited = isInherited
      // Even a new `authorization` may be the last user's, renewed before the logout had finished.
      if (isLoggedOut) return without(values, ['authorization', ...inherited])
      // If the user has changed again, these headers may already be the next one's.
      if (!isGuest && !isInherited && this.user.recheck() === login)
        this.#last = { id, credentials: credentialsIn(values) }
      return values
    }
    const mustWait = (values: HeaderValues): boolean =>
      !isGuest && previous === undefined && this.#inheritedNames(id, values).length > 0
    return {
      omitsCookies: isLoggedOut,
      headers$: (read$) =>
        read$().pipe(
          switchMap((values) => (mustWait(values) ? timer(handoverMs).pipe(switchMap(read$)) : of(values))),
          map(accept),
        ),
    }
  }

  /** Lists the headers that hold another user's credentials, unless those have changed. */
  #inheritedNames(id: unknown, values: HeaderValues): string[] {
    if (this.#last === undefined || Object.is(this.#last.id, id)) return []
    const { credentials } = this.#last
    const names = Object.keys(credentials)
    return names.every((name) => values[name] === credentials[name]) ? names : []
  }
}

const without = (values: HeaderValues, names: readonly string[]): HeaderValues =>
  Object.fromEntries(Object.entries(values).filter(([name]) => !names.includes(name)))

/** Without `authorization`, we can't tell which header holds the token, so they all count. */
const credentialsIn = (values: HeaderValues): HeaderValues => {
  const { authorization } = values
  return authorization === undefined ? values : { authorization }
}
