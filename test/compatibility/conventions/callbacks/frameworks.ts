// The callbacks of NestJS and Angular. Jest can't load either, so `in-frameworks.ts` observes them in another process.
import { type Case, notSynchronous } from './row.js'

const logsFailure: Case = {
  treatment: 'awaited',
  only: ['a promise', 'an Observable', 'a promise of an Observable', 'a generator'],
  outcome: ['the handler Listener.handle failed'],
}
const providesOptions: Case = { treatment: 'awaited', outcome: ['GossipModule', 'SharedMapModule', 'JobsModule'] }

export const frameworkRows = {
  '@OnUpdate': logsFailure,
  '@OnMembership': logsFailure,
  '@ScheduledJob': { treatment: 'awaited', outcome: 'Error: boom' },
  'AsyncOptions.useFactory': {
    treatment: 'awaited',
    outcome: ['GossipModule', 'SharedMapModule', 'JobsModule', 'InspectorModule'],
  },
  'AsyncClassOptions.useClass': providesOptions,
  'AsyncClassOptions.useExisting': providesOptions,
  'ModuleMessagesOptions.wrap': { treatment: 'awaited', outcome: true },

  'GossipFeedOptions.user': { treatment: 'refused', outcome: notSynchronous('option "user" of provideGossip') },
  'GossipFeedOptions.headers': { treatment: 'awaited', outcome: 'Bearer 1' },
  'provideGossip(options)': { treatment: 'refused', outcome: notSynchronous('the function passed to provideGossip') },
  'injectPresence(topic)': { treatment: 'refused', outcome: notSynchronous('the function passed to injectPresence') },
} satisfies Record<string, Case>
