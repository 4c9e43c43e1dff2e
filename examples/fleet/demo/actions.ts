// Definitions shared by the demo's server and its control panel.

/** The actions available in each state of a worker's process, ordered so that Resume replaces Freeze. */
export const actions = {
  running: ['crash', 'restart', 'freeze'],
  frozen: ['crash', 'resume'],
  restarting: [],
  stopped: ['start'],
} as const

export type ProcessState = keyof typeof actions
export type Action = (typeof actions)[ProcessState][number]

export const isAllowed = (state: ProcessState, action: string): action is Action =>
  actions[state].some((allowed) => allowed === action)
