import type { Mutant } from '../../../fault-simulation/mutants/mutants.js'
import type { rules } from './rules.js'

const members = '../node/values/members.ts'

export interface EmissionMutant extends Mutant {
  /** Set if only a history with large state reliably reveals the bug. */
  readonly needsLargeState?: true
}

/** One bug for each rule. */
export const mutants: Readonly<Record<keyof typeof rules, EmissionMutant>> = {
  process: {
    name: 'peer-has-our-address',
    file: members,
    text: 'const { name, address, generation, status, statusSinceMs } = state',
    replacement: 'const { name, generation, status, statusSinceMs } = state; const { address } = parts.driver.node.own',
  },
  roles: {
    name: 'roles-come-only-with-the-entries',
    file: 'state/peers/replica.ts',
    text: 'descriptionIn(first)',
    replacement: '{}',
    needsLargeState: true,
  },
  goneRoles: {
    name: 'gone-peer-loses-its-zone',
    file: members,
    text: 'zone: zoneOf(state),',
    replacement: "zone: status === 'alive' ? zoneOf(state) : '',",
  },
  ownRoles: {
    name: 'own-roles-come-from-the-entries',
    file: members,
    text: ', roles: Object.freeze([...roles]), zone }',
    replacement: ' }',
  },
  flags: {
    name: 'stand-down-looks-like-a-drain',
    file: members,
    text: '...(standDowns && { standDowns }),',
    replacement: '',
  },
  flagsOrder: {
    name: 'draining-peer-looks-as-if-it-were-starting',
    file: members,
    text: '    isDraining,\n',
    replacement: 'isDraining: standDowns !== undefined,',
  },
  ownFlags: {
    name: 'own-entry-ignores-the-status',
    file: members,
    text: 'if (member !== driver.node?.own) return isStarting(member)',
    replacement: 'return isStarting(member)',
  },
  startValues: {
    name: 'half-read-peer-is-ready',
    file: 'state/maps/peer-state.ts',
    text: 'isUnread === true || ',
    replacement: '',
    needsLargeState: true,
  },
  ownerRole: {
    name: 'owner-needs-no-role',
    file: members,
    text: ' && serves(peer, role))',
    replacement: ')',
  },
  ownerReady: {
    name: 'owner-needs-no-readiness',
    file: members,
    text: ' && isReady(peer, parts) && ',
    replacement: ' && ',
  },
  filter: {
    name: 'filter-ignores-the-role',
    file: members,
    text: '(role === undefined || rolesOf(member).includes(role)) &&',
    replacement: '',
  },
  events: {
    name: 'restart-is-reported-as-a-join',
    file: 'state/peers/status-changes.ts',
    text: "isRestart ? 'restarted' : 'joined'",
    replacement: "'joined'",
  },
  left: {
    name: 'failed-peer-is-listed-as-left',
    file: members,
    text: '    status,\n    since,',
    replacement: "status: status === 'failed' ? 'left' : status, since,",
  },
  failed: {
    name: 'leave-is-reported-as-a-failure',
    file: 'state/peers/status-changes.ts',
    text: "emitMembership(state, 'left', replica)",
    replacement: "emitMembership(state, 'failed', replica)",
  },
  value: {
    name: 'feed-keeps-the-values-of-a-replaced-process',
    file: '../feed/members.ts',
    text: 'backlog.addMap(valuesOf(event.peer))',
    replacement: '',
  },
  removal: {
    name: 'write-hides-the-values-of-other-members',
    file: '../node/values/key-values.ts',
    text: 'rowOf(row.member, row) : row)',
    replacement: 'rowOf(row.member, row) : undefined)',
  },
  getters: {
    name: 'owner-stream-ignores-the-role',
    file: members,
    text: '() => highestScoring(key, candidates(role))',
    replacement: '() => highestScoring(key, candidates(undefined))',
  },
  ready: {
    name: 'join-waits-for-no-values',
    file: 'state/join-progress.ts',
    text: 'joining.awaitedPeers(peers)',
    replacement: '[]',
    needsLargeState: true,
  },
  isReady: {
    name: 'node-is-ready-despite-pending-work',
    file: '../node/runtime/status.ts',
    text: ' && waitsFor === undefined && ',
    replacement: ' && ',
  },
  presence: {
    name: 'presence-update-drops-the-entry-first',
    file: '../../features/presence/session.ts',
    text: 'this.context.topics.put(entry)',
    replacement: 'this.#remove(key); this.context.topics.emit(); this.context.topics.put(entry)',
  },
  map: {
    name: 'map-stream-shows-only-the-latest-write',
    file: '../../features/shared-map/values.ts',
    text: 'after: ({ all }) => comparable(all),',
    replacement: 'after: ({ all, change }) => new Map([...all].filter(([key]) => key === change.key)),',
  },
}
