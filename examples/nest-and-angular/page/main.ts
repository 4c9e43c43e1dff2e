import { bootstrapApplication } from '@angular/platform-browser'
import { provideGossip } from 'grapevine-rx/angular'
import { Chat } from './chat'
import { authorization, user } from './user'

const feed = provideGossip({ url: '/feed', user: () => user, headers: () => ({ authorization }) })
void bootstrapApplication(Chat, { providers: [feed] })
