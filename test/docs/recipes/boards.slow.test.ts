// Runs the ownership guide's sharded boards recipe.
import type { Gossip } from 'grapevine-rx'
import { interval, type Observable } from 'rxjs'
import { blockWith } from '../support.js'
import { pause, startReplicas } from './replicas.js'

interface Recipe {
  readonly createBoards: (gossip: Gossip) => {
    add$(board: string, strokes: string[]): Observable<void>
    read$(board: string): Observable<string[]>
  }
}

const recipe = blockWith('docs/guides/ownership.md', '// boards.mts')
const boards = Array.from({ length: 12 }, (_, i) => `board-${i}`)

/** Starts the replicas and draws 200 strokes per second, each through a random process that is ready and not hung. */
const start = async (code = recipe) => {
  const replicas = await startReplicas(code, ({ createBoards }: Recipe, gossip) => createBoards(gossip))
  const { cluster } = replicas
  const pick = <T>(items: readonly T[]): T => items[Math.floor(cluster.random() * items.length)]!
  const confirmed: { readonly board: string; readonly stroke: string }[] = []
  const errors: unknown[] = []
  const hanging = new Set<string>()
  const draw = (count: number) => {
    const host = pick(cluster.names.filter((name) => cluster.gossip(name).status === 'ready' && !hanging.has(name)))
    const board = pick(boards)
    const stroke = `stroke-${count}`
    const observer = { next: () => confirmed.push({ board, stroke }), error: (error: unknown) => errors.push(error) }
    replicas.on(host).add$(board, [stroke]).subscribe(observer)
  }
  const drawing = interval(5, cluster.scheduler).subscribe(draw)
  await cluster.advanceByAsync(1000)

  /** Stops drawing, and returns the confirmed strokes that are missing from their boards. */
  const lostStrokes = async () => {
    drawing.unsubscribe()
    await cluster.advanceByAsync(5000)
    const held = new Set<string>()
    for (const board of boards)
      for (const stroke of await cluster.settle(replicas.latest.read$(board))) held.add(stroke)
    return confirmed.filter(({ stroke }) => !held.has(stroke))
  }
  const boardsOf = (host: string) => boards.filter((board) => cluster.gossip(host).owner(board) === `${host}:7000`)
  return { replicas, cluster, confirmed, errors, hanging, lostStrokes, boardsOf }
}

/**
 * Runs two deploys over a slow network, so a leaving node keeps receiving strokes until peers learn that it's draining.
 */
const deployTwice = async (code: string) => {
  const run = await start(code)
  run.cluster.network.setLinks({ latencyMs: 20, jitterMs: 30 })
  for (const prefix of ['second', 'third']) await run.replicas.deploy(prefix)
  return run
}

test("boards recipe: two rolling deploys don't lose any strokes or fail any requests", async () => {
  const { replicas, confirmed, errors, lostStrokes } = await deployTwice(recipe)
  expect([await lostStrokes(), errors]).toEqual([[], []])
  expect(confirmed.length).toBeGreaterThan(1000)
  expect(replicas.diagnostics.filter(({ severity }) => severity !== 'info')).toEqual([])
})

test('boards recipe: rolling deploys lose strokes if the handover code is removed', async () => {
  const { lostStrokes } = await deployTwice(recipe.replace(/gossip\.delayLeave.*/, ''))
  expect(await lostStrokes()).not.toEqual([])
})

test("boards recipe: a crash loses only the strokes on the crashed process's boards", async () => {
  const { replicas, cluster, confirmed, lostStrokes, boardsOf } = await start()
  const owned = boardsOf('a')
  const before = confirmed.filter(({ board }) => owned.includes(board))
  replicas.crash('a')
  // The crashed process's last responses are still in flight.
  await cluster.advanceByAsync(10)
  const onCrashed = confirmed.filter(({ board }) => owned.includes(board))
  await cluster.advanceByAsync(3000)
  expect(before.length).toBeGreaterThan(10)
  expect(await lostStrokes()).toEqual(onCrashed)
  expect(confirmed.filter(({ board }) => owned.includes(board)).length).toBeGreaterThan(onCrashed.length + 10)
})

test('boards recipe: no strokes are lost if a process pauses long enough for peers to take over its boards', async () => {
  const { replicas, cluster, hanging, lostStrokes, boardsOf } = await start()
  const owned = boardsOf('a')
  hanging.add('a')
  await pause(replicas, 'a', 8000)
  expect([...boardsOf('b'), ...boardsOf('c')].toSorted()).toEqual(boards.toSorted())
  hanging.clear()
  await cluster.advanceByAsync(2000)
  expect(await lostStrokes()).toEqual([])
  expect(boardsOf('a')).toEqual(owned)
})

test('boards recipe: strokes from both sides of a partition are merged after it heals', async () => {
  const { cluster, lostStrokes, boardsOf } = await start()
  cluster.network.partition(['a'])
  await cluster.advanceByAsync(12_000)
  expect(boardsOf('a')).toEqual(boards)
  cluster.network.heal()
  await cluster.advanceByAsync(3000)
  expect(await lostStrokes()).toEqual([])
})

test('boards recipe: a leaving node hands its boards to the next owner in line if the new owner hangs', async () => {
  const { replicas, cluster, hanging, lostStrokes } = await start()
  hanging.add('b')
  cluster.pause('b')
  await replicas.leave('a')
  cluster.resume('b')
  await cluster.advanceByAsync(2000)
  expect(await lostStrokes()).toEqual([])
})

describe('boards recipe: a leaving process', () => {
  /** Starts the replicas, and puts `strokes` strokes of 100 kB on each of `count` boards that `a` owns. */
  const fill = async (count: number, strokes: number) => {
    // Expose the boards, because `read$` can't return one that's larger than a response.
    const code = recipe.replace('return { add$', 'return { boards, add$')
    type App = ReturnType<Recipe['createBoards']> & { readonly boards: ReadonlyMap<string, ReadonlySet<string>> }
    const replicas = await startReplicas(code, ({ createBoards }: Recipe, gossip) => createBoards(gossip) as App)
    const { cluster } = replicas
    const names = Array.from({ length: 1000 }, (_, i) => `board-${i}`)
    for (const board of names.filter((name) => cluster.gossip('a').owner(name) === 'a:7000').slice(0, count)) {
      for (let i = 0; i < strokes; i++) await cluster.settle(replicas.on('a').add$(board, [`${i}`.padEnd(100_000)]))
    }
    const strokesOn = (...hosts: string[]): number =>
      hosts.flatMap((host) => [...replicas.on(host).boards.values()]).reduce((sum, { size }) => sum + size, 0)
    return { replicas, cluster, strokesOn }
  }

  test("hands over a board that doesn't fit in one request", async () => {
    const { replicas, strokesOn } = await fill(1, 100)
    await replicas.leave('a')
    expect(strokesOn('b', 'c')).toBe(100)
  })

  test('hands over boards that take longer to send than a request may wait', async () => {
    const { replicas, cluster, strokesOn } = await fill(20, 15)
    cluster.network.setLinks({ bytesPerSecond: 1_500_000 })
    await replicas.leave('a')
    expect(strokesOn('b', 'c')).toBe(300)
  })

  test("doesn't wait for its whole timeout if no ready peer remains", async () => {
    const { replicas, cluster } = await fill(1, 1)
    for (const host of ['b', 'c']) await replicas.leave(host)
    const startMs = cluster.now()
    await replicas.leave('a')
    expect(cluster.now() - startMs).toBeLessThan(7000)
  })
})
