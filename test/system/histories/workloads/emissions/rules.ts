/** What must be true of every emission. Each rule has a mutant in `mutants.ts`. */
export const rules = {
  process: 'a member is a process that existed, at its own address',
  roles: 'a live peer has its own roles and zone',
  goneRoles: 'a peer that has left or failed has its own roles and zone',
  ownRoles: "a node's own entry has its roles and zone",
  flags: 'a peer is only shown in a state that it has been in',
  flagsOrder: 'a peer never goes back to an earlier state',
  ownFlags: "a node's own entry agrees with isReady",
  startValues: 'a ready peer has the values that it set before start',
  ownerRole: 'an owner has the role, and a tool owns nothing by default',
  ownerReady: 'an owner has been ready',
  filter: 'a filtered values$ lists only members that have passed the filter',
  events: 'membership events come in a possible order, and peers reflects them',
  left: 'only a process that called leave has left, and it never returns',
  failed: 'a failure has a cause',
  value: 'a value was written by the listed process, and never goes back',
  removal: 'a value only disappears for a cause',
  getters: 'the getters agree with the emission',
  ready: 'a ready node knows the settled members and their values',
  isReady: 'isReady$ only changes for a cause',
  presence: 'a presence list has only tracked entries, never goes back, and drops none without a cause',
  map: 'a shared map has only written values, never goes back, and drops none without a cause',
} as const

export type Rule = (typeof rules)[keyof typeof rules]
