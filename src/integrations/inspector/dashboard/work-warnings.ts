import { Component, computed, inject } from '@angular/core'
import { memberStates, stateOf } from '../../../features/common/words.js'
import { formatSince } from './format.js'
import { History } from './history.js'
import { Nodes } from './nodes.js'

/** Warns of work that nobody is doing, and says why. */
@Component({
  selector: 'work-warnings',
  template: `
    @if (outOfContactSince(); as since) {
      <p class="note error">
        <b>This node has been out of contact {{ since }}.</b> It can't reach a majority, so <code>watchContact</code>
        reads false and the work that depends on it has stopped. Other nodes may see the cluster differently.
      </p>
    }
    @for (each of unowned(); track each.role) {
      <p class="note error">
        @if (each.role === undefined) {
          <b>No member is ready,</b> so keys have no owner and jobs wait.
        } @else {
          <b
            >No member with the role <bdi>{{ each.role }}</bdi> is ready,</b
          >
          so that role's keys have no owner and its jobs wait.
        }
        {{ each.states }}
      </p>
    }
  `,
})
export class WorkWarnings {
  readonly #history = inject(History)
  readonly #nodes = inject(Nodes)

  /** Until the node has joined, it can't know who takes work, and another note says so. */
  readonly #hasJoined = computed(() => !['idle', 'joining'].includes(this.#history.node().status))

  readonly outOfContactSince = computed(() => {
    const { outOfContact, at } = this.#history.node()
    return this.#hasJoined() && outOfContact !== undefined ? formatSince(outOfContact, at) : undefined
  })

  /** The roles without a ready member, or a single entry without a role if nobody is ready. */
  readonly unowned = computed(() => {
    const owners = this.#hasJoined() ? this.#history.node().owners : []
    // Tools come and go, and run no application code.
    const roles = owners.filter(({ role, names }) => names.length === 0 && role !== 'tool').map(({ role }) => role)
    return (roles.includes(undefined) ? [undefined] : roles).map((role) => ({ role, states: this.#statesOf(role) }))
  })

  /** Counts a role's members by state, as in "Members: 1 failed, 2 standing down." */
  #statesOf(role: string | undefined): string {
    const members = this.#nodes.all().filter(({ roles }) => role === undefined || roles.includes(role))
    const counts = memberStates.flatMap((state) => {
      const count = members.filter((member) => stateOf(member) === state).length
      return count === 0 || state === 'ready' || state === 'left' ? [] : `${count} ${state.replace('-', ' ')}`
    })
    return counts.length === 0 ? '' : `Members: ${counts.join(', ')}.`
  }
}
