import { Component } from '@angular/core'
import { injectCluster } from 'grapevine-rx/angular'
import { Timeline } from './timeline.js'
import { Workers } from './workers.js'

@Component({
  selector: 'app-root',
  imports: [Timeline, Workers],
  template: `
    <header>
      <h1>Job board</h1>
      <span role="status" class="badge" [class]="connection()">Connection: {{ connection() }}</span>
      <button (click)="addJob()" [disabled]="connection() !== 'open'">Add a job</button>
    </header>
    <app-workers />
    <app-timeline />
  `,
})
export class App {
  readonly connection = injectCluster().connection

  async addJob() {
    await fetch('/jobs', { method: 'POST' })
  }
}
