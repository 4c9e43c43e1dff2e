import { TitleCasePipe } from '@angular/common'
import { Component, signal } from '@angular/core'
import { takeUntilDestroyed, toSignal } from '@angular/core/rxjs-interop'
import { exhaustMap, filter, merge, Subject, timer } from 'rxjs'
import { type Action, actions, type ProcessState } from '../actions.js'

const maxOpenJobs = 8

const get = async <T>(url: string) => (await (await fetch(url)).json()) as T

/** Shows what each worker's process is really doing, while the board shows what the cluster believes. */
@Component({
  selector: 'demo-controls',
  imports: [TitleCasePipe],
  template: `
    <header>
      <p>
        <b>Break a worker.</b> Crash or freeze it and its jobs are requeued when their leases expire. Restart it and it
        finishes them first.
      </p>
      <label><input #box type="checkbox" checked (change)="addsJobs.set(box.checked)" /> Keep adding jobs</label>
    </header>
    @for (worker of workers(); track worker.name) {
      <div role="group" [attr.aria-label]="worker.name">
        <span
          ><b>{{ worker.name }}</b> <small>{{ worker.state }}</small></span
        >
        @for (action of actions[worker.state]; track action) {
          <button [class]="action" (click)="send(worker.name, action)">{{ action | titlecase }}</button>
        }
      </div>
    }
  `,
})
export class Controls {
  readonly actions = actions
  readonly addsJobs = signal(true)
  private readonly sent = new Subject<void>()

  // Polling ignores failed requests, because the board already reports a lost connection.
  readonly workers = toSignal(
    merge(timer(0, 1000), this.sent).pipe(
      exhaustMap(() => get<{ name: string; state: ProcessState }[]>('/controls').catch(() => [])),
    ),
  )

  constructor() {
    timer(0, 2000)
      .pipe(
        filter(() => this.addsJobs()),
        exhaustMap(() => this.topUpJobs().catch(() => {})),
        takeUntilDestroyed(),
      )
      .subscribe()
  }

  async send(worker: string, action: Action) {
    await fetch(`/controls/${worker}/${action}`, { method: 'POST' })
    this.sent.next()
  }

  private async topUpJobs() {
    const open = await get<string[]>('/jobs')
    if (open.length < maxOpenJobs) await fetch('/jobs', { method: 'POST' })
  }
}
