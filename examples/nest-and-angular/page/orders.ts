import { Component } from '@angular/core'
import { injectCluster } from 'grapevine-rx/angular'
import type { Values } from '../server/values'

@Component({
  selector: 'app-orders',
  styles: ':host { display: block; font: 1rem/1.6 system-ui; margin: auto; max-width: 30rem } button { font: inherit }',
  template: `
    <h1>Orders by server</h1>
    <button (click)="order()" [disabled]="cluster.connection() !== 'open'">Order from this server</button>
    @if (cluster.connection() === 'lost') {
      <p role="status">This server does not answer. Reconnecting ...</p>
    }
    <ul>
      @for (member of cluster.live(); track member.name) {
        <li>{{ member.name }}: {{ orders().get(member.name) ?? 0 }}</li>
      }
    </ul>
    <h2>Events</h2>
    @for (event of cluster.events(); track event) {
      <div>{{ event.peer }} {{ event.kind }}</div>
    } @empty {
      <p>None yet. Stop one of the other servers.</p>
    }
  `,
})
export class Orders {
  readonly cluster = injectCluster<Values>()
  readonly orders = this.cluster.values('orders')

  async order(): Promise<void> {
    await fetch('/orders', { method: 'POST' })
  }
}
