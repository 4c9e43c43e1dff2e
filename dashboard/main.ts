import { provideZonelessChangeDetection } from '@angular/core'
import { bootstrapApplication } from '@angular/platform-browser'
import { provideGossip } from '../src/integrations/angular/index.js'
import { Dashboard } from './dashboard.js'

void bootstrapApplication(Dashboard, {
  providers: [provideZonelessChangeDetection(), provideGossip({ url: 'events' })],
})
