import { InjectionToken } from '@angular/core'
import { distinctUntilChanged, fromEvent, map, merge, type Observable, startWith } from 'rxjs'

/** Declared here because the package is compiled without DOM types. */
declare const window: EventTarget

/**
 * Whether the page should stay connected. By default, the page disconnects when the user navigates away and reconnects
 * when they come back. Otherwise, Chromium would keep requests open for pages in its back-forward cache. Over HTTP/1.1,
 * six open requests are enough to block the whole site.
 */
export const IS_PAGE_ACTIVE = new InjectionToken<Observable<boolean>>('whether the page is active', {
  factory: () =>
    merge(fromEvent(window, 'pageshow'), fromEvent(window, 'pagehide')).pipe(
      map(({ type }) => type === 'pageshow'),
      startWith(true),
      distinctUntilChanged(),
    ),
})
