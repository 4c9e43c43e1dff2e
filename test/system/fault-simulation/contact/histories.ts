// Generated histories for the promises of `watchContact`. Each returns the rules that it saw broken.
import { type createGossip, watchContact } from '../../../../src/gossip/index.js'
import { type Member, sampleMs, type Watcher, World } from './world.js'

export const rules = {
  margin: 'the smaller side reads false at least 0.5 s before any peer reports it as failed',
  staysFalse: 'the smaller side stays false, even on a process that starts there',
  pause: 'after a long pause or a suspend, the getter is false before any timer has run',
  noFalseAlarm: 'a node that reaches a majority stays true',
  regains: 'a node that reaches a majority turns true',
  waits: 'a side that has lost its majority stays false until a minute after it has been refilled',
  silent: 'a node sends nothing for the watch until it is called',
}

export interface Setup {
  readonly size?: number
  /** The chance that a member watches. By default, it's 1 in most histories. */
  readonly watchingShare?: number
  readonly createOld?: typeof createGossip
  /** Receives each cut's margin, in milliseconds. */
  readonly onMargin?: (ms: number) => void
}

type History = (seed: number, setup: Setup) => Promise<string[]>

const broken = (checks: Partial<Record<keyof typeof rules, boolean>>): string[] =>
  Object.entries(checks).flatMap(([rule, holds]) => (holds ? [] : [rules[rule as keyof typeof rules]]))

const isTrue = ({ contact, emitted }: Watcher): boolean => contact.isInContact && emitted.at(-1)?.isInContact === true
const isCalm = (watcher: Watcher): boolean => !watcher.hasAlarmed && isTrue(watcher)

/** Starts a cluster, which may then come to rest, and has all of its members or just a few of them watch. */
const settle = async (world: World, size: number, watchingShare?: number, mayLoad = true): Promise<void> => {
  const { cluster, dice } = world
  for (let i = 0; i < size; i++) await world.start()
  const isWhole = (): boolean => world.members.every(({ gossip }) => gossip.peers.size === size - 1)
  cluster.runUntil(isWhole, 60_000)
  cluster.advanceBy(dice.one([5000, 20_000]))
  // Probes speed up the peers' failure detection, so the margin is smallest if everyone watches.
  const share = watchingShare ?? (size > 12 || dice.chance(0.7) ? 1 : 0.3)
  world.watch(world.members.filter((_, i) => i === 0 || dice.chance(share)))
  if (mayLoad && dice.chance(0.5)) world.addLoad()
  world.run(dice.between(2000, 3000))
}

/** Picks fewer than half of the members, or half of them without the first name. At least one of them can watch. */
const smallerSide = (world: World): Member[] => {
  const { dice, members } = world
  const most = Math.floor(members.length / 2)
  const size = dice.one([1, most, dice.between(1, most)])
  const [first] = members.map(({ gossip }) => gossip.name).sort()
  const candidates = members.filter(({ gossip }) => 2 * size < members.length || gossip.name !== first)
  const watcher = dice.one(candidates.filter((member) => world.canWatch(member)))
  const rest = candidates.filter((member) => member !== watcher)
  return [watcher, ...dice.some(rest, size - 1)]
}

const tunings = [{}, {}, {}, {}, { pauseToleranceMs: 2500 }, { pauseToleranceMs: 8000 }]

const cuts: History = async (seed, { size, watchingShare, createOld, onMargin }) => {
  const world = new World(seed, size === undefined ? tunings[seed % tunings.length] : {}, createOld)
  const { cluster, dice } = world
  await settle(world, size ?? dice.between(2, 9), watchingShare)
  const smallSide = smallerSide(world)
  // Both sides need a watcher, or there would be nothing to check.
  const largeSide = world.members.filter((member) => !smallSide.includes(member))
  for (const side of [smallSide, largeSide]) world.watch(side.filter((member) => world.canWatch(member)).slice(0, 1))
  world.run(1000)
  const stallMs = dice.one([0, 0, 100])
  if (stallMs > 0) world.addStalls(stallMs)
  world.run(dice.between(0, 1000))

  const small = smallSide.map(({ host }) => host)
  const large = largeSide.map(({ host }) => host)
  const direction = dice.one(['both', 'both', 'out', 'in'])
  if (direction === 'both') cluster.network.partition(small)
  for (const inside of small) {
    for (const outside of large) {
      if (direction === 'out') cluster.network.setLink(inside, outside, { loss: 1 })
      if (direction === 'in') cluster.network.setLink(outside, inside, { loss: 1 })
    }
  }
  const firstFailureMs = (): number => Math.min(...small.map((host) => world.failedMs.get(`${host}:7000`) ?? Infinity))
  world.run(60_000, () => firstFailureMs() < Infinity)
  if (firstFailureMs() === Infinity) throw new Error(`seed ${seed}: nobody noticed the cut`)
  const cutOff = world.watchers.filter(({ host }) => small.includes(host))
  // A blocked process can't emit, but it isn't working either, so the stream is allowed one stall.
  const falseSinceMs = ({ emitted, lastTrueMs }: Watcher): number =>
    Math.max(lastTrueMs + sampleMs, emitted.at(-1)?.isInContact === false ? emitted.at(-1)!.ms - stallMs : Infinity)
  const marginMs = firstFailureMs() - Math.max(...cutOff.map(falseSinceMs))
  onMargin?.(marginMs)
  const margin = marginMs >= 500 && cutOff.every(({ hasAlarmed }) => hasAlarmed)
  const others = world.watchers.filter(({ host }) => large.includes(host))
  if (world.members.length > 12) return broken({ margin, noFalseAlarm: others.every(isCalm) })

  // Only watchers can tell a new process about the members that it has never met.
  const alarmedMs = world.nowMs
  world.run(dice.one([0, 10_000]))
  const newcomers = direction === 'both' ? dice.between(0, 3) : 0
  for (let i = 0; i < newcomers; i++) {
    const newcomer = await world.start(cutOff)
    small.push(newcomer.host)
    cluster.network.partition(small)
    world.watch([newcomer])
  }
  world.run(5000)
  const staysFalse = world.watchers.every(({ host, lastTrueMs }) => !small.includes(host) || lastTrueMs < alarmedMs)
  cluster.network.heal()
  world.run(60_000, () => world.watchers.every(isTrue))
  return broken({ margin, staysFalse, noFalseAlarm: others.every(isCalm), regains: world.watchers.every(isTrue) })
}

/** Blocks the inbound connections of one member, or of up to two among three, and then cuts off a smaller side. */
const firewalls: History = async (seed, { size, createOld, onMargin }) => {
  const world = new World(seed, {}, createOld)
  const { cluster, dice } = world
  await settle(world, size ?? dice.between(2, 3), 1)
  const blocked = dice.some(world.members, world.members.length <= 3 ? dice.between(1, world.members.length - 1) : 1)
  for (const { host } of blocked) cluster.network.blockInbound(host)
  world.run(dice.between(15_000, 25_000))
  const settledMs = world.nowMs
  const wasTrue = world.watchers.every(isTrue)
  world.run(dice.between(10_000, 20_000))
  const noFalseAlarm = world.watchers.every(({ emitted }) => emitted.at(-1)!.ms < settledMs)
  const smallSide = smallerSide(world)
  cluster.network.partition(smallSide.map(({ host }) => host))
  const failedMs = ({ gossip }: Member): number => world.failedMs.get(gossip.name) ?? Infinity
  world.run(60_000, () => smallSide.every((member) => failedMs(member) < Infinity))
  const cutOff = world.watchers.filter(({ host }) => smallSide.some((member) => member.host === host))
  // Peers may already suspect a member that they can't dial when the cut begins, so the margin isn't promised for it.
  const dialable = cutOff.filter(({ host }) => !blocked.some((member) => member.host === host))
  const marginMs = Math.min(...dialable.map((watcher) => failedMs(watcher) - watcher.lastTrueMs - sampleMs))
  onMargin?.(marginMs)
  world.run(2000)
  return broken({ regains: wasTrue, noFalseAlarm, margin: marginMs >= 500, staysFalse: !cutOff.some(isTrue) })
}

const pauses: History = async (seed, { size, createOld }) => {
  const world = new World(seed, {}, createOld)
  const { cluster, dice } = world
  await settle(world, size ?? dice.between(2, 7))
  const sleeper = dice.one(world.watchers)
  const wasTrue = isTrue(sleeper)
  const isSuspend = dice.chance(0.5)
  // A suspend stops the monotonic clock too.
  if (isSuspend) sleeper.time.drift(1e-9)
  sleeper.time.pause()
  world.run(dice.between(2000, 12_000))
  sleeper.time.drift(1)
  const pause = !sleeper.contact.isInContact
  const resumedMs = world.nowMs
  sleeper.time.resume()
  // Without the first name, the other of two nodes has no majority.
  const others = world.members.length > 2 ? world.watchers.filter((watcher) => watcher !== sleeper) : []
  cluster.advanceBy(250)
  const hasEmitted = sleeper.emitted.some(({ ms, isInContact }) => ms >= resumedMs && !isInContact)
  world.run(30_000, () => world.watchers.every(isTrue))
  const regains = wasTrue && world.watchers.every(isTrue)
  return broken({ pause: pause && hasEmitted, noFalseAlarm: others.every(isCalm), regains })
}

const changes: History = async (seed, { size, createOld }) => {
  const world = new World(seed, {}, createOld)
  const { cluster, dice } = world
  await settle(world, size ?? dice.between(2, 8))
  const join = async (): Promise<void> => {
    const member = await world.start()
    world.watch([member])
    world.run(30_000, () => member.gossip.status === 'ready')
  }
  const end = (count: number, how: (member: Member) => void): void => {
    for (const member of dice.some(world.members, count)) {
      world.drop(member)
      how(member)
    }
  }
  const leave = ({ gossip }: Member): void => void gossip.leave()
  const events: Record<'deploy' | 'scaleUp' | 'scaleDown' | 'crash' | 'loseMachine', () => unknown> = {
    deploy: async () => {
      for (const member of world.members.slice(0, 4)) {
        await join()
        world.drop(member)
        leave(member)
        world.run(dice.between(0, 1000))
      }
    },
    scaleUp: () => Promise.all(Array.from({ length: dice.between(1, 4) }, join)),
    scaleDown: () => end(dice.between(1, world.members.length - 1), leave),
    crash: () => end(dice.between(1, world.members.length - 1), ({ crash }) => crash()),
    loseMachine: () => {
      if (world.members.length < 3) return
      end(1, ({ host, crash }) => {
        for (const other of world.members) cluster.network.cut(host, other.host)
        crash()
      })
      world.run(10_000)
    },
  }
  let noFalseAlarm = true
  for (let i = 0; i < 3; i++) {
    await (world.members.length === 1 ? events.scaleUp : dice.one(Object.values(events)))()
    world.run(dice.between(3000, 5000))
    noFalseAlarm &&= !world.watchers.some(({ hasAlarmed }) => hasAlarmed)
  }
  return broken({ noFalseAlarm, regains: world.watchers.every(isTrue) })
}

const losses: History = async (seed, { size, createOld }) => {
  const world = new World(seed, {}, createOld)
  const { cluster, dice } = world
  await settle(world, size ?? dice.between(2, 9))
  if (dice.chance(0.3)) world.addStalls(100)
  cluster.network.setLinks({ loss: 0.05 })
  world.run(world.members.length > 12 ? 5000 : 20_000)
  // With two nodes, retransmissions can silence the only link for so long that it's no different from a cut.
  const wasCut = world.members.length === 2 && cluster.network.traffic.slowestMs > 1000
  return broken({ noFalseAlarm: wasCut || world.watchers.every(isCalm) })
}

/** Compares a cluster's messages in two runs, of which only one calls `watchContact`, after a while. */
const silences: History = async (seed, { size }) => {
  const run = async (isCalled: boolean): Promise<{ probes: number; before: string; after: number }> => {
    const world = new World(seed)
    const { cluster, dice } = world
    const count = size ?? dice.between(2, 6)
    for (let i = 0; i < count; i++) await world.start()
    cluster.advanceBy(20_000)
    const messages: string[] = []
    let probes = 0
    cluster.network.tap((message, from, to) => {
      messages.push(`${world.nowMs} ${from.host} ${to.host} ${message.type}`)
      if (message.type === 'digest' && message.declined !== undefined) probes += 1 / count / 10
    })
    cluster.advanceBy(10_000)
    const result = { probes, before: messages.splice(0).join() }
    if (isCalled) for (const { gossip } of world.members) watchContact(gossip)
    cluster.advanceBy(5000)
    return { ...result, after: messages.length }
  }
  const called = await run(true)
  const uncalled = await run(false)
  // A watcher sends at least one probe per second, whereas failure detection rarely probes a healthy peer.
  return broken({ silent: called.before === uncalled.before && uncalled.probes < 0.5 && called.after > uncalled.after })
}

/** Cuts off a smaller side, or loses the rest of the cluster, then starts and replaces nodes on that side. */
const refills: History = async (seed, { size, createOld }) => {
  const world = new World(seed, {}, createOld)
  const { cluster, dice } = world
  await settle(world, size ?? dice.between(2, 5), 1, false)
  let side = smallerSide(world)
  const survivors = [...side]
  const others = world.members.filter((member) => !side.includes(member))
  const isolate = (): void => cluster.network.partition(others.map(({ host }) => host))
  isolate()
  const isLost = dice.chance(0.5)
  for (const member of isLost ? others : []) {
    world.drop(member)
    member.crash()
  }
  world.run(15_000)
  const cutOffMs = world.nowMs
  const watchers = (): Watcher[] => world.watchers.filter(({ host }) => side.some((member) => member.host === host))
  const hasStayedFalse = (): boolean => watchers().every(({ lastTrueMs }) => lastTrueMs < cutOffMs)
  const add = async (): Promise<void> => {
    // Only a watcher can pass the roster on.
    const newcomer = await world.start(watchers(), true)
    side.push(newcomer)
    world.watch([newcomer])
    world.run(3000)
  }
  const replace = async (member: Member): Promise<void> => {
    await add()
    side = side.filter((other) => other !== member)
    world.drop(member)
    void member.gossip.leave()
    world.run(1000)
  }
  // Every step but the last leaves the side with too few newcomers, or with a single node.
  const isRestart = dice.chance(0.5)
  const steps = isRestart ? survivors.map((member) => () => replace(member)) : others.map(() => add)
  if (isRestart && survivors.length === 1) steps.push(add)
  for (const step of steps.slice(0, -1)) await step()
  world.run(65_000)
  const staysFalse = hasStayedFalse()
  await steps.at(-1)!()
  world.run(50_000)
  const waits = hasStayedFalse()
  world.run(15_000)
  const hasRegained = watchers().every(isTrue)
  const noFalseAlarm = world.watchers.filter(({ host }) => others.some((one) => one.host === host)).every(isCalm)
  if (!isLost) cluster.network.heal()
  world.run(60_000, () => world.watchers.every(isTrue))
  return broken({ staysFalse, waits, noFalseAlarm, regains: hasRegained && world.watchers.every(isTrue) })
}

const histories = { cuts, firewalls, refills, pauses, changes, losses, silences }
export type HistoryKind = keyof typeof histories

/** Runs the histories with the given seeds, and returns each violation as "seed: rule". */
export const violationsIn = async (
  kind: HistoryKind,
  seeds: Iterable<number>,
  setup: Setup = {},
): Promise<string[]> => {
  const violations: string[] = []
  for (const seed of seeds) violations.push(...(await histories[kind](seed, setup)).map((rule) => `${seed}: ${rule}`))
  return violations
}

export const seedsUpTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1)

/** Returns whether a history with a seed up to `seeds` breaks the rule. */
export const isViolated = async (kind: HistoryKind, seeds: number, rule: string, setup: Setup): Promise<boolean> => {
  for (const seed of seedsUpTo(seeds)) if ((await histories[kind](seed, setup)).includes(rule)) return true
  return false
}
