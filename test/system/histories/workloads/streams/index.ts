import { type AnyValues, clusterFeed, type Gossip } from 'grapevine-rx'
import { delay, last, takeUntil } from 'rxjs'
import type { History, Process } from '../../history.js'
import type { Application, Run, Workload } from '../../workload.js'
import { type Copy, disagreements, laws } from './laws.js'
import { startRestartingGossiper } from './restarting-gossiper.js'
import { type Sessions, startSessions } from './sessions.js'
import { isKey, strictItem, type Subject } from './source.js'
import { createGossiper, gossiperSource } from './sources/gossiper.js'
import { nodeSource } from './sources/node.js'
import { createRoom, presenceSource, topic } from './sources/presence.js'
import { createItems, sharedMapSource, withReadHook } from './sources/shared-map.js'
import { User } from './user.js'
import { openPage, type Server, startObserver, type Visitor } from './visitors.js'

const subjects: readonly Subject[] = ['the values of the live members', 'the shared map', 'the list of presence']

/** A process, together with the `User` for each of its four sources. */
interface Member extends Server {
  readonly process: Process
  readonly users: readonly User[]
  readonly sessions: Sessions
}

/**
 * Checks that all six sources of keyed state obey the same laws: a node, a shared map, presence, a `Gossiper`, an
 * observer and a browser client.
 */
export const streams: Workload = {
  name: 'streams',
  actEveryMs: 800,
  settleMs: 25_000,
  expectedWarnings: ['value-refused'],
  begin: (history) => new StreamsRun(history),
}

class StreamsRun implements Run {
  readonly #members: Member[] = []
  readonly #visitors: Visitor[] = []
  /** The hosts whose current process uses the strict schema. */
  readonly #strictHosts = new Set<string>()
  readonly #graceMs: number
  #hasSeenFailure = false

  constructor(private readonly history: History) {
    const { cluster, dice } = history
    this.#graceMs = dice.one([0, 500])
    this.#visitors.push(openPage(history, () => this.#running.filter(({ process }) => process.readyMs < Infinity)))
    cluster.scheduler.schedule(() => this.#startObserver('observer'), dice.between(1000, 12_000))
    // A member that outlives the deploy could hide bugs by passing on what the others missed, so only half of the
    // histories have one.
    const startGossiper = (): void => void this.#visitors.push(startRestartingGossiper(history))
    if (dice.chance(0.5)) cluster.scheduler.schedule(startGossiper, dice.between(1000, 6000))
  }

  readonly optionsOf = (host: string) => {
    this.#strictHosts.delete(host)
    if (this.history.dice.chance(0.6)) return {}
    this.#strictHosts.add(host)
    return { schema: { 'item:*': strictItem } }
  }

  start(process: Process): Application {
    const { history } = this
    const { id, gossip, time, ended$ } = process
    const isStrict = this.#strictHosts.has(process.host)
    if (isStrict) history.note(`${id} has the strict schema`)
    const items = createItems(gossip, isStrict)
    const room = createRoom(gossip, isStrict, this.#graceMs)
    const gossiper = createGossiper(process.host, time, () => gossip as Gossip<AnyValues>)
    const sessions = startSessions(history, process)
    const sources = [
      nodeSource('node', gossip, isStrict),
      gossiperSource(gossiper, { history, time, isStrict, ended$: gossip.status$.pipe(last()) }),
      sharedMapSource(items, isStrict),
      presenceSource(room, isStrict),
    ]
    const isEnding = (): boolean => process.wasKilled || process.leaveMs < Infinity
    // Disable short pauses if the plan has a long one, because resuming would cut it short.
    const pause = history.plan.fault.kind === 'pause' ? undefined : (ms: number) => this.#pause(process, ms)
    const users = sources.map((source) => new User(history, { id, time, isEnding, pause }, source))
    const from = withReadHook(items, () => users.forEach((user) => user.noteExpiries()))
    const feed$ = clusterFeed(gossip, {
      families: ['item:*'],
      maps: { items: { from, keys: 'all' } },
      presence: { from: room, url: `/?topic=${topic}`, allow: () => true, select: 'all' },
    }).pipe(takeUntil(ended$))
    this.#members.push({ id, process, users, sessions, isStrict, feed$ })

    gossip.diagnostics$.subscribe(({ key }) => {
      if (isKey(key)) for (const user of users) user.react(key)
    })
    gossip.failures$.subscribe(() => this.#noteFailure())
    // A killed node only stops after `ended$` emits, so wait a moment before expecting its streams to have completed.
    ended$.pipe(delay(1, history.cluster.scheduler)).subscribe(() => users.forEach((user) => user.end()))
    return {
      ready: Promise.all([items.ready(), room.ready(), sessions.ready]),
      act: () => {
        history.dice.one([...users, history.dice.one(this.#visitors).user]).act()
        if (!isEnding() && history.dice.chance(0.15)) sessions.act()
      },
    }
  }

  async check(): Promise<void> {
    const holders = [
      ...this.#running.flatMap(({ users, isStrict }) => users.map((user) => ({ user, isStrict }))),
      ...this.#visitors.map(({ user, isStrict }) => ({ user, isStrict: isStrict() })),
    ]
    for (const { user } of holders) user.compareAtRest()
    for (const { sessions } of this.#members) sessions.check()
    for (const subject of subjects) {
      const copies = holders.flatMap(({ user: { place, source }, isStrict }): Copy[] => {
        const state = source.copies[subject]?.()
        return state === undefined ? [] : [{ owner: `${place.id} (${source.name})`, isStrict, state }]
      })
      this.history.count(
        'values compared between copies',
        copies.reduce((sum, { state }) => sum + state.size, 0),
      )
      for (const detail of disagreements(copies)) this.history.violate(`${subject}: ${laws.agreement}`, detail)
    }
    for (const visitor of this.#visitors) await visitor.close()
  }

  get #running(): Member[] {
    return this.#members.filter(({ process }) => process.endMs === Infinity)
  }

  /**
   * Starts an observer shortly after the first failure, so that it receives values from a peer it has never seen alive.
   */
  #noteFailure(): void {
    if (this.#hasSeenFailure) return
    this.#hasSeenFailure = true
    const { cluster, dice } = this.history
    cluster.scheduler.schedule(() => this.#startObserver('late-observer'), dice.between(0, 2000))
  }

  #startObserver(id: string): void {
    this.#visitors.push(startObserver(this.history, id))
  }

  #pause({ time }: Process, durationMs: number): void {
    time.pause()
    this.history.cluster.scheduler.schedule(() => time.resume(), durationMs)
  }
}
