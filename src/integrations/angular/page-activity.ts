import { InjectionToken } from '@angular/core'
import { distinctUntilChanged, fromEvent, map, merge, type Observable, startWith } from 'rxjs'

/** The rest of the package is checked without the types of the DOM. */
declare const window: EventTarget

/**
 * Whether the page should hold its connections: by default, until the user leaves it, and again after "back". Chromium would keep the
 * requests of the pages in its back-forward cache open, and over HTTP/1.1 six of them block the whole site.
 */
export const IS_PAGE_ACTIVE = new InjectionToken<Observable<boolean>>('whether the page is active', {
  factory: () =>
    merge(fromEvent(window, 'pageshow'), fromEvent(window, 'pagehide')).pipe(
      map(({ type }) => type === 'pageshow'),
      startWith(true),
      distinctUntilChanged(),
    ),
})
