import { Component, computed, inject } from '@angular/core'
import { formatSecond } from './format.js'
import { History } from './history.js'
import { Stream } from './stream.js'
import { maxConnectedWindows, Windows } from './windows.js'

/** Explains why the page is empty or out of date, and what to do about it. */
@Component({
  selector: 'connection-notice',
  template: `
    @switch (stream.state()) {
      @case ('open') {}
      @case ('connecting') {
        @if (!stream.lastLive()) {
          <p class="note">Loading the cluster's state…</p>
        }
      }
      @case ('denied') {
        <p class="note error">
          The inspector rejected this login. Reload the page, then enter any username, and the inspector's token as the
          password.
        </p>
      }
      @case ('paused') {
        <p class="note warning">
          This window is paused, because a browser can keep only ${maxConnectedWindows} of the dashboard's windows live.
          <button type="button" (click)="windows.takeTurn()">Resume here</button>
        </p>
      }
      @default {
        <div class="note error">
          <p>
            @if (stream.lastLive(); as last) {
              This page shows the state at {{ formatSecond(last.nodeMs) }}.
            } @else {
              This page has no state to show.
            }
            It will update when a node responds at this address again.
          </p>
          @if (others().length > 0) {
            <p class="peers">
              Open the dashboard on another node:
              @for (other of others(); track other.name) {
                <a [href]="other.url">{{ other.name }}</a>
              }
            </p>
          }
          <p class="quiet">If you reach this page through a forwarded port, forward it to another node.</p>
        </div>
      }
    }
  `,
})
export class Notice {
  readonly stream = inject(Stream)
  readonly windows = inject(Windows)
  readonly formatSecond = formatSecond
  readonly #history = inject(History)

  readonly others = computed(() => (this.stream.lastLive() ? this.#history.node().otherInspectors : []))
}
