import { provideZonelessChangeDetection } from '@angular/core'
import { bootstrapApplication } from '@angular/platform-browser'
import { distinctUntilChanged, fromEvent, map, startWith } from 'rxjs'
import { provideGossip } from '../../angular/index.js'
import { IS_PAGE_ACTIVE } from '../../angular/page-activity.js'
import { Dashboard } from './dashboard.js'

/** A browser opens six connections to the inspector, and each tab needs two. A tab that becomes visible gets the whole history again. */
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
