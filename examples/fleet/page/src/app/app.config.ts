import type { ApplicationConfig } from '@angular/core'
import { provideGossip } from 'grapevine-rx/angular'
import { schema } from '../../../server/src/schema.js'

export const appConfig: ApplicationConfig = {
  providers: [provideGossip({ url: '/feed', schema })],
}
