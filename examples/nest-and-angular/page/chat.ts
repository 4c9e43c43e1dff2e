import { Component, computed, effect, signal } from '@angular/core'
import { injectPresence, injectSharedMap } from 'grapevine-rx/angular'
import { io } from 'socket.io-client'
import { type ChatMessage, type Flags, type Likes, rooms, type Statistics } from '../server/contract'
import { authorization, user } from './user'

@Component({
  selector: 'app-chat',
  styles: `
    :host {
      display: block;
      font: 1rem/1.6 system-ui;
      margin: auto;
      max-width: 34rem;
      padding: 1rem;
    }
    button,
    input {
      font: inherit;
    }
    nav,
    form {
      display: flex;
      gap: 0.5rem;
    }
    form input {
      flex: 1;
    }
    [role='log'] {
      min-height: 12rem;
      margin-block: 1rem;
      padding: 0.5rem 1rem;
      border: 1px solid gray;
      border-radius: 0.5rem;
    }
    footer {
      margin-top: 1rem;
      opacity: 0.7;
    }
  `,
  template: `
    <nav>
      @for (name of rooms; track name) {
        <button (click)="room.set(name)" [disabled]="name === room()">{{ name }}</button>
      }
      <label>
        <input type="checkbox" #emoji [checked]="flags().get('emoji')" (change)="setFlag('emoji', emoji.checked)" />
        turn :) into 🙂 for everybody
      </label>
    </nav>
    <h1>{{ room() }}</h1>
    <button (click)="like()">Like ({{ likes() }})</button>
    <ul aria-label="online">
      @for (user of online(); track user.id) {
        <li>{{ user.id }}</li>
      }
    </ul>
    <div role="log">
      @for (message of messages(); track message) {
        <div>
          <b>{{ message.user }}:</b> {{ message.text }}
        </div>
      }
    </div>
    <form (submit)="$event.preventDefault(); say(draft)">
      <input #draft [placeholder]="'Write as ' + user" aria-label="message" required />
      <button>Send</button>
    </form>
    <p role="alert">{{ problem() }}</p>
    <footer>
      {{ server() ? 'Connected to ' + server() + '.' : 'Connecting ...' }}
      @if (statistics().get('census'); as census) {
        A worker has counted {{ census.online }} online.
      }
    </footer>
  `,
})
export class Chat {
  readonly user = user
  readonly rooms = rooms
  readonly room = signal('lobby')
  readonly online = injectPresence(this.room)
  readonly flags = injectSharedMap<Flags>('flags')
  readonly statistics = injectSharedMap<Statistics>('statistics')
  readonly likesByWorker = injectSharedMap<Likes>('likes')
  readonly likes = computed(() =>
    [...this.likesByWorker().values()].reduce((sum, counts) => sum + (counts[this.room()] ?? 0), 0),
  )
  readonly messages = signal<readonly ChatMessage[]>([])
  readonly server = signal<string | undefined>(undefined)
  readonly problem = signal('')

  constructor() {
    effect((onCleanup) => {
      this.messages.set([])
      // Using only WebSockets avoids the need for sticky sessions.
      const socket = io({ transports: ['websocket'], forceNew: true, auth: { token: user, room: this.room() } })
      socket.on('welcome', (server: string) => this.server.set(server))
      socket.on('disconnect', () => this.server.set(undefined))
      socket.on('message', (message: ChatMessage) =>
        this.messages.update((earlier) => [...earlier, message].slice(-100)),
      )
      socket.once('disconnect', () =>
        socket.on('connect', () => this.problem.set(socket.recovered ? '' : 'You may have missed messages.')),
      )
      // Close the socket on navigation, or a page in the back-forward cache would keep the user online. The feed does
      // this automatically.
      const listeners = new AbortController()
      addEventListener('pagehide', () => socket.close(), { signal: listeners.signal })
      addEventListener('pageshow', ({ persisted }) => persisted && socket.connect(), { signal: listeners.signal })
      onCleanup(() => {
        listeners.abort()
        socket.close()
      })
    })
  }

  async say(draft: HTMLInputElement) {
    if (await this.send('POST', `/rooms/${this.room()}/messages`, { text: draft.value })) draft.value = ''
  }

  async like() {
    await this.send('POST', `/rooms/${this.room()}/likes`, {})
  }

  async setFlag(name: string, on: boolean) {
    await this.send('PUT', `/flags/${name}`, { on })
  }

  private async send(method: string, url: string, body: object) {
    const headers = { authorization, 'content-type': 'application/json' }
    const response = await fetch(url, { method, headers, body: JSON.stringify(body) }).catch(() => undefined)
    this.problem.set(response?.ok ? '' : 'Something went wrong. Please try again.')
    return response?.ok
  }
}
