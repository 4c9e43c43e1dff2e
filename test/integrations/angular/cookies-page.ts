// A single-page app that logs in with a cookie and shows an inbox. The query holds the feed's URL, and says whether the
// page passes `user`.
import '@angular/compiler'
import { Component, ErrorHandler, provideZonelessChangeDetection, signal } from '@angular/core'
import { bootstrapApplication } from '@angular/platform-browser'
import { injectCluster, injectSharedMap, provideGossip } from 'grapevine-rx/angular'

declare const location: { readonly search: string }

const query = new URLSearchParams(location.search)
const userId = signal<string | undefined>(undefined)
const errors = signal<readonly string[]>([])

const template = `
  @for (name of ['ada', 'bob']; track name) {
    <button (click)="logIn(name)">Log in as {{ name }}</button>
  }
  <button (click)="logIn()">Log out</button>
  <output>{{ userId() ?? 'nobody' }} is {{ connection() }}: {{ letters() }}</output>
  @for (error of errors(); track $index) {
    <p role="alert">{{ error }}</p>
  }
`

class Inbox {
  readonly userId = userId
  readonly errors = errors
  readonly connection = injectCluster().connection
  readonly #inbox = injectSharedMap('inbox')

  letters(): string {
    return [...this.#inbox().values()].join() || 'nothing'
  }

  async logIn(name?: string): Promise<void> {
    await fetch(`/session?${name ?? ''}`, { method: 'POST' })
    userId.set(name)
  }
}

const handleError = ({ message }: Error): void => errors.update((known) => [...known, message])

void bootstrapApplication(Component({ selector: 'app-inbox', template })(Inbox), {
  providers: [
    provideZonelessChangeDetection(),
    { provide: ErrorHandler, useValue: { handleError } },
    provideGossip({ url: query.get('url') ?? '/feed', user: query.has('user') ? userId : undefined }),
  ],
})
