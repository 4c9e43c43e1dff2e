import { CounterFleet } from '../counter-fleet.js'

const ids = Array.from({ length: 40 }, (_, i) => `counter-${i}`)

/** The processes a, b and c hold counters. A move begins, and a fault interrupts it. */
export interface Plan {
  /** The processes that start, and those that begin to leave when these have joined. */
  readonly starting?: readonly string[]
  readonly leaving?: readonly string[]
  /** From the last of these events to the fault. A link takes 10 ms. */
  readonly afterMs: number
  /** A partition and a pause last 12 s. A restart follows its crash at once. */
  readonly fault: 'partition' | 'pause' | 'crash' | 'restart'
  readonly victims: readonly string[]
}

/** All processes add 1 to all counters before, during and after the fault. Returns the promises that were broken. */
export const interruptMove = async ({
  starting = [],
  leaving = [],
  afterMs,
  fault,
  victims,
}: Plan): Promise<string[]> => {
  const fleet = new CounterFleet(['a', 'b', 'c'], {}, { link: { latencyMs: 10 } })
  const { cluster } = fleet
  const broken = new Set<string>()
  const replies = new Map(ids.map((id) => [id, new Set<number>()]))
  const doubts = new Map(ids.map((id) => [id, 0]))
  const commands: Promise<unknown>[] = []
  const add = (host: string, id: string): Promise<unknown> =>
    fleet
      .on(host)
      .dispatch(id, 'add', 1)
      .then(
        (count) =>
          replies.get(id)!.has(count) ? broken.add('a committed command was lost') : replies.get(id)!.add(count),
        () => doubts.set(id, doubts.get(id)! + 1),
      )
  const addEverywhere = (hosts: readonly string[] = cluster.names): void => {
    for (const host of hosts) commands.push(...ids.map((id) => add(host, id)))
  }
  const readEverywhere = (hosts: readonly string[]): void => {
    for (const host of hosts)
      for (const id of ids) {
        const least = Math.max(0, ...replies.get(id)!)
        fleet
          .on(host)
          .state$(id)
          .subscribe((count = 0) => count < least && broken.add('state$ emitted an old state'))
      }
  }

  addEverywhere()
  await cluster.advanceByAsync(200)
  for (const host of starting) fleet.start(host)
  if (leaving.length > 0) await cluster.advanceByAsync(starting.length === 0 ? 0 : 30)
  for (const host of leaving) cluster.leave(host)
  await cluster.advanceByAsync(Math.max(0, afterMs - 15))
  addEverywhere()
  await cluster.advanceByAsync(Math.min(afterMs, 15))

  if (fault === 'partition') cluster.network.partition(victims)
  else
    for (const host of victims)
      if (fault === 'pause') cluster.time(host).pause()
      else fleet.crash(host)
  if (fault === 'restart') for (const host of victims) fleet.start(host)
  await cluster.advanceByAsync(10_000)
  addEverywhere(cluster.names.filter((host) => fault !== 'pause' || !victims.includes(host)))
  // The shards reach different versions, so that some changes of a former owner would follow without a gap.
  const other = cluster.names.find((host) => !victims.includes(host) && !leaving.includes(host))!
  for (let i = 0; i < 10; i++) {
    await cluster.advanceByAsync(200)
    commands.push(...ids.slice(4 * i).map((id) => add(other, id)))
  }
  await cluster.advanceByAsync(200)

  if (fault === 'pause') for (const host of victims) cluster.time(host).resume()
  readEverywhere(victims.filter((host) => cluster.names.includes(host)))
  addEverywhere(victims.filter((host) => cluster.names.includes(host)))
  cluster.network.heal()
  await fleet.settle(commands)
  await cluster.runUntilAsync(() => leaving.every((host) => !cluster.names.includes(host)), 30_000, 100)
  const counts = await fleet.settle(ids.map((id) => fleet.on(other).dispatch(id, 'add', 0)))
  for (const [i, id] of ids.entries()) {
    const count = counts[i]
    const { size } = replies.get(id)!
    if (typeof count !== 'number') broken.add('an entity does not answer')
    else if (count < Math.max(...replies.get(id)!)) broken.add('a committed command was lost')
    else if (count > size + doubts.get(id)!) broken.add('a command was applied twice')
  }
  return [...broken, ...fleet.problems.filter((kind) => !['entities-waiting', 'entities-no-backup'].includes(kind))]
}
