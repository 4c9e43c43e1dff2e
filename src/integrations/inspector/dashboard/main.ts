import { provideZonelessChangeDetection } from '@angular/core'
import { bootstrapApplication } from '@angular/platform-browser'
import { distinctUntilChanged, fromEvent, map, startWith } from 'rxjs'
import { provideGossip } from '../../angular/index.js'
import { IS_PAGE_ACTIVE } from '../../angular/page-activity.js'
import { Dashboard } from './dashboard.js'

/**
 * Hidden tabs disconnect, and reload the history when shown again. Browsers allow six connections per host and each tab
 * holds two open, so three background tabs would otherwise stop a fourth from loading.
 */
const isVisible$ = fromEvent(document, 'visibilitychange').pipe(
  startWith(undefined),
  map(() => !document.hidden),
  distinctUntilChanged(),
)

void bootstrapApplication(Dashboard, {
  providers: [
    provideZonelessChangeDetection(),
    provideGossip({ url: 'events' }),
    { provide: IS_PAGE_ACTIVE, useValue: isVisible$ },
  ],
})
