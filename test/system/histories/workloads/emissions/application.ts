import { createSharedMap } from 'grapevine-rx/shared-map'
import { interval, takeUntil, tap, timer, type Unsubscribable } from 'rxjs'
import type { Application } from '../../workload.js'
import { startWriter, type Write as MapWrite } from '../map.js'
import { Follower } from '../streams/laws.js'
import { keys } from '../streams/source.js'
import { nodeSource } from '../streams/sources/node.js'
import { createRoom, topic } from '../streams/sources/presence.js'
import { watchEvents } from './events.js'
import { mapCheck, presenceCheck, userOf } from './features.js'
import { type Features, watchFeed } from './feed.js'
import { watchMembers } from './members.js'
import { onEach, readerOf } from './reader.js'
import { watchOwners, watchReadiness } from './readiness.js'
import { isEnding, type Life, type Truth } from './truth.js'
import { leaseKey, watchValues } from './values.js'

/** The size of each value that fills a process's state. */
export const fillerBytes = 500

const padding = 'x'.repeat(fillerBytes)

/** Writes a process's values, and takes it out of service now and then. */
export class Publisher {
  #standDown: Unsubscribable | undefined
  #standDownCount = 0

  constructor(
    private readonly truth: Truth,
    readonly life: Life,
    private readonly followers: readonly Follower[],
  ) {}

  set(key: string, ttlMs?: number): void {
    this.#change(() => this.life.process.gossip.set(key, this.truth.write(this.life, key), { ttlMs }))
  }

  delete(key: string): void {
    this.truth.noteDeletion(this.life, key)
    this.#change(() => this.life.process.gossip.delete(key))
  }

  /** Writes `count` large values, and returns their keys. */
  fill(count: number): string[] {
    const filled = Array.from({ length: count }, (_, i) => `filler:${i}`)
    for (const key of filled) this.life.process.gossip.set(key, { ...this.truth.write(this.life, key), padding })
    return filled
  }

  toggleStandDown(): void {
    const { life, truth } = this
    life.isStandingDown = !life.isStandingDown
    truth.history.trace(life.process, life.isStandingDown ? 'stands down' : 'ends its stand-down')
    if (!life.isStandingDown) return this.#standDown?.unsubscribe()
    truth.history.count('stand-downs')
    this.#standDownCount += 1
    this.#standDown = life.process.gossip.standDown(`reason ${this.#standDownCount}`)
  }

  #change(write: () => void): void {
    for (const follower of this.followers) follower.noteRead()
    write()
    for (const follower of this.followers) follower.noteRead()
  }
}

/** Subscribes every check, writes the values that precede `start`, and returns the application. */
export const startApplication = (
  truth: Truth,
  life: Life,
  mapWrites: MapWrite[],
  fillers: number,
): Application & { readonly publisher: Publisher; readonly followers: readonly Follower[] } => {
  const { history } = truth
  const { dice } = history
  const { process } = life
  const { gossip, time, ended$ } = process
  const room = createRoom(gossip, false, 0)
  const numbers = createSharedMap<Record<string, number>>(gossip, 'numbers', { delaysReady: history.plan.delaysReady })
  const followers = followLaws(truth, life)
  const publisher = new Publisher(truth, life, followers)
  if (dice.chance(0.3)) delayReady(life, dice.one([5, 300, 3000]))
  if (dice.chance(0.2)) publisher.toggleStandDown()
  watch(truth, life, { room, numbers, mapWrites })

  // The URL comes last, so that it's in a later message than the introduction if the state is large.
  life.startKeys.push(...publisher.fill(fillers), 'item:1', 'url')
  publisher.set('item:1')
  publisher.set('url')
  const tracked = room.track(topic, userOf(life), truth.write(life, userOf(life)))
  const mapWriter = startWriter(history, process, numbers, mapWrites, () => true)
  interval(3000, time)
    .pipe(takeUntil(ended$))
    .subscribe(() => {
      if (!isEnding(life)) publisher.set(leaseKey, 10_000)
    })
  const actions = [
    () => publisher.set('item:1'),
    () => publisher.set(dice.one(keys)),
    () => publisher.delete(dice.one(keys.slice(1))),
    () => tracked.update(truth.write(life, userOf(life))),
    mapWriter.act,
    () => (life.isStandingDown || dice.chance(0.6)) && publisher.toggleStandDown(),
  ]
  const act = (): void => {
    if (!isEnding(life)) dice.one(actions)()
    for (const follower of followers) follower.compare()
  }
  return { ready: mapWriter.ready, act, publisher, followers }
}

const delayReady = (life: Life, durationMs: number): void => {
  const { gossip, time } = life.process
  const finish = (): void => {
    life.pendingWork -= 1
  }
  life.pendingWork += 1
  gossip.delayReady('work', timer(durationMs, time).pipe(tap(finish)))
}

/** Holds the node's streams to the laws of all streams, which cover `previous` and the getters for values. */
const followLaws = ({ history }: Truth, life: Life): Follower[] => {
  const { id, gossip, time, ended$ } = life.process
  const source = nodeSource('node', gossip, false)
  return source.streams.map((stream) => {
    const follower = new Follower(stream, {
      source,
      time,
      isEnding: () => isEnding(life),
      violate: (law, detail) => history.violate(law, `${id}: ${detail}`),
      onEmission: () => undefined,
    })
    follower.subscribe()
    ended$.subscribe(() => follower.unsubscribe())
    return follower
  })
}

const watch = (truth: Truth, life: Life, features: Features): void => {
  watchMembers(truth, life)
  watchEvents(truth, life)
  watchOwners(truth, life)
  watchReadiness(truth, life)
  watchValues(truth, life)
  const ofList = readerOf(truth, life, 'list$')
  const checkList = presenceCheck(ofList)
  onEach(ofList, features.room.list$(topic), ({ items }) =>
    checkList(new Map(items.map(({ id, metas }) => [id, metas]))),
  )
  const ofEntries = readerOf(truth, life, 'entries$')
  onEach(ofEntries, features.numbers.entries$, mapCheck(ofEntries, features.mapWrites))
  watchFeed(truth, life, features)
}
