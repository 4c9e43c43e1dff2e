// The RxJS pipelines that same-results.slow.test.ts runs, unchanged, in every environment.
import { type ClusterStreams, ofFamily, type ValuesOf } from 'grapevine-rx/operators'
import * as t from 'io-ts'
import { map, merge, switchMap } from 'rxjs'

const isDate = (value: unknown): value is Date => value instanceof Date
const date = new t.Type('Date', isDate, (ms) => t.success(new Date(ms as number)), Number)

export const schema = { 'lease:*': t.type({ since: date }), 'open:*': t.boolean }
export type Values = ValuesOf<typeof schema>

export const results$ = (cluster: ClusterStreams<Values>) =>
  merge(
    cluster.updates$.pipe(
      ofFamily('lease:*'),
      map(({ key, kind, isInitial, value, previous }) => {
        const { since } = kind === 'set' ? value : previous
        return `${key} of ${since.getUTCFullYear()} ${isInitial ? 'runs' : kind}`
      }),
    ),
    cluster.membersKnown$.pipe(
      switchMap(() => cluster.family$('open:*')),
      map((open) => `[${[...open].map(([key, byMember]) => `${key} by ${[...byMember.keys()].join()}`).join()}]`),
    ),
    cluster.failures$.pipe(map(({ peer }) => `${peer} failed`)),
  )
