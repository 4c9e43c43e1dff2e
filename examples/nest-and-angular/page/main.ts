import { bootstrapApplication } from '@angular/platform-browser'
import { provideGossip } from 'grapevine-rx/angular'
import { Orders } from './orders'

void bootstrapApplication(Orders, { providers: [provideGossip({ url: '/cluster' })] })
