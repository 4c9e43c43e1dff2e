import { clusterFeed, type ClusterFeedMessage } from 'grapevine-rx'
import type { Presence } from 'grapevine-rx/presence'
import { FeedReader } from '../../../../../src/integrations/angular/feed-reader.js'
import type { Numbers, Write as MapWrite } from '../map.js'
import { type Item, keys } from '../streams/source.js'
import { topic } from '../streams/sources/presence.js'
import { mapCheck, presenceCheck } from './features.js'
import { membersCheck } from './members.js'
import { onEach, readerOf } from './reader.js'
import type { Life, Truth } from './truth.js'
import { statesCheck } from './values.js'

export interface Features {
  readonly room: Presence<Item>
  readonly numbers: Numbers
  readonly mapWrites: readonly MapWrite[]
}

const shownKeys: readonly string[] = ['url', ...keys]

/** Checks what a browser would render after each complete message of a process's feed. */
export const watchFeed = (truth: Truth, life: Life, { room, numbers, mapWrites }: Features): void => {
  const { gossip, time } = life.process
  const reader = readerOf(truth, life, 'the feed')
  const page = new FeedReader()
  const feed$ = clusterFeed(gossip, {
    keys: ['url'],
    families: ['item:*'],
    maps: { numbers: { from: numbers, keys: 'all' } },
    presence: { from: room, url: `/?topic=${topic}`, allow: () => true, select: 'all' },
  })
  // Until a map or list has loaded, the feed sends only parts of it.
  const whole = new Set<string>()
  onEach(reader, feed$, (message) => {
    const maps = numbers.isReady ? (message.maps ?? []) : []
    for (const { name, isWhole } of [...maps, ...(message.presence ?? [])]) if (isWhole) whole.add(name)
    page.receive(JSON.parse(JSON.stringify(message)) as ClusterFeedMessage, time.now())
  })

  let values: ReadonlyMap<string, ReadonlyMap<string, unknown>> = new Map()
  const checkMembers = membersCheck(reader, (name, key) => shownKeys.includes(key) && !values.get(name)?.has(key))
  const checkValues = statesCheck(reader)
  const checkPresence = presenceCheck(reader)
  const checkMap = mapCheck(reader, mapWrites)
  page.state$.subscribe((state) => {
    values = state.values
    checkMembers(state.members)
    const rows = [...values].flatMap(([name, own]) => Array.from(own, ([key, value]) => ({ name, key, value })))
    checkValues(rows, state.members)
    if (whole.has(topic)) checkPresence(state.presence.get(topic) ?? new Map())
    if (whole.has('numbers')) checkMap((state.maps.get('numbers') ?? new Map()) as ReadonlyMap<string, number>)
  })
}
