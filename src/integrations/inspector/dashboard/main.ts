import { inject, provideZonelessChangeDetection } from '@angular/core'
import { bootstrapApplication } from '@angular/platform-browser'
import { provideGossip } from '../../angular/index.js'
import { Dashboard } from './dashboard.js'
import { Stream } from './stream.js'

void bootstrapApplication(Dashboard, {
  providers: [provideZonelessChangeDetection(), provideGossip(() => ({ feed$: inject(Stream).feed$ }))],
})
