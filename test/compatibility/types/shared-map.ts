// Checks that a shared map's keys and values get their types from the schema or type argument. Compiled by `npm run
// typecheck`, never run.
import { createGossip, ofKey } from 'grapevine-rx'
import { createSharedMap, type SharedMap } from 'grapevine-rx/shared-map'
import * as t from 'io-ts'
import type { Observable, ObservedValueOf } from 'rxjs'
import { z } from 'zod'
import type { Equal, Expect } from './expect.js'

const gossip = createGossip({ cluster: 'shop', schema: { load: t.number } })

export const flags = createSharedMap(gossip, 'flags', { schema: { beta: z.boolean(), banner: t.string } })
export const withZod = createSharedMap(gossip, 'limits', { schema: z.number(), file: 'limits.json' })
export const withIoTs = createSharedMap(gossip, 'names', { schema: t.string })
export const withType = createSharedMap<{ seats: number }>(gossip, 'plan')
export const untyped = createSharedMap(gossip, 'other', { file: 'other.json' })

export type Checks = [
  Expect<Equal<typeof flags, SharedMap<{ readonly beta: boolean; readonly banner: string }>>>,
  Expect<Equal<typeof withZod, SharedMap<Record<string, number>>>>,
  Expect<Equal<typeof withIoTs, SharedMap<Record<string, string>>>>,
  Expect<Equal<typeof withType, SharedMap<{ seats: number }>>>,
  Expect<Equal<typeof untyped, SharedMap>>,
  Expect<Equal<typeof flags.entries$, Observable<ReadonlyMap<'beta' | 'banner', boolean | string>>>>,
  Expect<Equal<typeof withZod.entries$, Observable<ReadonlyMap<string, number>>>>,
  Expect<Equal<typeof flags.close, () => Promise<void>>>,
]

export const disposable: AsyncDisposable = flags

flags.changes$.subscribe((change): string | undefined =>
  change.key === 'banner' && change.kind === 'set' ? change.value.trim() : undefined,
)

// @ts-expect-error the value doesn't match the schema
flags.set('beta', 'yes')
// @ts-expect-error the key is not in the schema
flags.get('gamma')

// A key with a default never reads as `undefined`, and writers pass the schema's input type.
const settings = createSharedMap(gossip, 'settings', {
  schema: { beta: z.boolean().default(false), size: z.string().transform((text) => text.length) },
})
settings.set('size', 'large')
export const isBeta = settings.get('beta')
export const size = settings.get('size')
export type Defaults = [Expect<Equal<typeof isBeta, boolean>>, Expect<Equal<typeof size, number | undefined>>]
// @ts-expect-error writers must pass the input type, not the output type
settings.set('size', 5)

export const beta$ = settings.changes$.pipe(ofKey('beta'))
export type Narrowed = Expect<Equal<ObservedValueOf<typeof beta$>['value'], boolean | undefined>>
