import { bootstrapApplication } from '@angular/platform-browser'
import { provideGossip } from 'grapevine-rx/angular'
import { Chat } from './chat'
import { authorization } from './user'

void bootstrapApplication(Chat, { providers: [provideGossip({ url: '/feed', headers: () => ({ authorization }) })] })
