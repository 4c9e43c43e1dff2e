import * as fc from 'fast-check'
import * as jobs from 'grapevine-rx/jobs'
import * as testing from 'grapevine-rx/testing'
import { compileFunction } from 'node:vm'
import * as rxjs from 'rxjs'
import type { Marble } from '../../../docs/site/playground/run/frame.js'
import { parseRun } from '../../../docs/site/playground/run/link.js'
import { type Run, until } from '../../../docs/site/playground/run/run.js'
import { scenes } from '../../../docs/site/playground/run/scenes.js'
import { Pipe } from '../../../docs/site/playground/worker/pipe.js'
import type { Recording } from '../../../docs/site/playground/worker/recording.js'
import { Simulation } from '../../../docs/site/playground/worker/simulation.js'
import { testSource } from '../../../docs/site/playground/worker/test-source.js'
import { anchors, read } from '../../docs/support.js'
import { useUnshiftedSeeds } from '../../support/unshifted-seeds.js'
import { runs } from './runs.js'

const played = async (run: Run): Promise<Simulation> => {
  const simulation = await Simulation.start(run)
  await simulation.play(run)
  return simulation
}

const lastFrame = async (run: Run) => (await played(run)).frame(run.watched)

const texts = (marbles: readonly Marble[]): string[] => marbles.map(({ text }) => text)

describe("the playground's scenes", () => {
  // A scene includes its seed, so these are the exact runs that visitors see.
  useUnshiftedSeeds()

  test('each have a section in docs/playground.md', () => {
    expect([...anchors(read('docs/playground.md'))]).toEqual(expect.arrayContaining(Object.keys(scenes)))
  })

  test("show ada's writes reaching cem even though the link between them is cut", async () => {
    const { updates, failures } = await lastFrame(scenes['a-write-spreads'])
    expect(updates.map(({ label }) => label)).toEqual(['1', '2', '3', '4'])
    expect(failures).toEqual([])
  })

  test('show a crashed node as failed, a departed node as left, and a raised phi for a paused node', async () => {
    const { peers, failures, phi, suspectPhi } = await lastFrame(scenes['a-crash-a-pause-and-a-leave'])
    expect(texts(failures)).toEqual([expect.stringContaining('bob has failed')])
    expect(texts(peers)).toContain('dan: left')
    const ofCem = phi.find(({ peer }) => peer === 'cem')!.samples.map((sample) => sample.phi)
    expect(Math.max(...ofCem)).toBeGreaterThan(suspectPhi)
  })

  test('show the nodes across a partition as failed, and their write arriving after it heals', async () => {
    const { updates, failures, nodes } = await lastFrame(scenes['a-partition-heals'])
    expect(failures.map(({ label }) => label).sort()).toEqual(['c', 'd', 'e'])
    expect(texts(updates)).toContain('dan set counter to 3')
    expect(nodes.slice(1).map(({ seenAs }) => seenAs)).toEqual(['alive', 'alive', 'alive', 'alive'])
  })

  test("show another node retrying a crashed node's job [slow]", async () => {
    const { job = [] } = await lastFrame(scenes['a-job-survives-a-crash'])
    expect(texts(job)).toEqual([
      'attempt 1 started on eve',
      'attempt 1 aborted on eve',
      expect.stringContaining('attempt 2 started'),
      expect.stringContaining('attempt 2 completed'),
    ])
  })

  test("show a deploy delivering each node's last value without any failures", async () => {
    const { updates, failures } = await lastFrame(scenes['a-deploy-loses-nothing'])
    expect(updates.filter(({ tone }) => tone === 'value').map(({ label }) => label)).toEqual(['1', '2', '3'])
    expect(failures).toEqual([])
  })
})

test.each(['crash', 'leave'] as const)(
  "after the watched node's %s, the playground shows no peer statuses until that node restarts",
  async (kind) => {
    const run = parseRun(`seed=1&nodes=3&end=6000&do=0-${kind}-ada,3000-restart-ada&watch=ada`)
    const viewAt = async (atMs: number) => (await lastFrame(until(run, atMs))).nodes.map(({ seenAs }) => seenAs)
    expect(await viewAt(2000)).toEqual([undefined, undefined, undefined])
    expect(await viewAt(6000)).toEqual([undefined, 'alive', 'alive'])
  },
)

test("a playground run doesn't depend on the frame rate [slow]", async () => {
  const isSame = async (run: Run, stepMs: number) => {
    const simulation = await Simulation.start(run)
    for (let atMs = 0; atMs < run.endMs; atMs += stepMs) await simulation.play(until(run, atMs))
    await simulation.play(run)
    expect(simulation.frame(run.watched)).toEqual(await lastFrame(run))
  }
  await fc.assert(fc.property(runs, fc.integer({ min: 16, max: 250 }), isSame), { numRuns: 10 })
})

describe('the test generated from a playground run', () => {
  const modules: Record<string, unknown> = {
    'grapevine-rx/jobs': jobs,
    'grapevine-rx/testing': testing,
    rxjs,
  }
  const execute = (source: string): Promise<void> =>
    new Promise((resolve) => {
      const load = (name: string) => modules[name]
      const runBody = (_title: string, body: () => Promise<void>) => resolve(body())
      Reflect.apply(compileFunction(source, ['require', 'test', 'expect']), undefined, [load, runBody, expect])
    })
  const sourceOf = async (run: Run) => testSource(run, await played(run))

  it('passes for the scene with a job [slow]', async () => {
    const source = await sourceOf(scenes['a-job-survives-a-crash'])
    expect(source).toContain('attempt 2 completed')
    await execute(source)
  })

  it('passes for any run [slow]', async () => {
    await fc.assert(
      fc.property(runs, async (run) => execute(await sourceOf(run))),
      { numRuns: 40 },
    )
  })

  it('passes even when sampling phi has affected the run', async () => {
    const actions = '0-loss-30,0-pause-bob,2100-crash-cem,5100-resume-bob,5200-write-bob'
    const source = await sourceOf(parseRun(`seed=12&nodes=4&end=15000&do=${actions}&watch=ada`))
    await expect(execute(source)).resolves.toBeUndefined()
  })

  it('fails if the cluster behaves differently', async () => {
    const source = await sourceOf(until(scenes['a-crash-a-pause-and-a-leave'], 6000))
    await expect(execute(source.replace("cluster.crash('bob')", ''))).rejects.toThrow('bob has failed')
  })
})

describe('a pipe that a visitor enters in the playground', () => {
  const run = until(scenes['a-crash-a-pause-and-a-leave'], 2000)
  let recording: Recording
  const outputOf = (code: string) => new Pipe(code, recording).outputAt(run.endMs)

  beforeAll(async () => {
    recording = (await played(run)).recordingOf('ada')
  })

  it('can access the streams through `gossip`, like the code in the guides', () => {
    expect(texts(outputOf('gossip.updates$.pipe(map(({ peer }) => peer))').marbles)).toEqual(['bob', 'dan'])
  })

  it("emits at the same times as the run's events", async () => {
    const { marbles } = outputOf('updates$.pipe(map(({ peer }) => peer)); ')
    expect(texts(marbles)).toEqual(['bob', 'dan'])
    expect(marbles.map(({ atMs }) => atMs)).toEqual((await lastFrame(run)).updates.map(({ atMs }) => atMs))
  })

  it.each([
    ['of({ count: 1n })', '{"count":"1"}'],
    ['of({ toJSON: () => undefined })', 'an unserializable value'],
    ['defer(() => { const ring = {}; ring.next = ring; return of(ring) })', 'an unserializable value'],
  ])("keeps running if it emits a value that can't be serialized as JSON: %s", (code, text) => {
    expect(texts(outputOf(code).marbles)).toEqual([text, 'the pipe completes'])
  })

  it.each([
    'updates$.pipe(filter((update) => (update.value = 2)))',
    'peers$.pipe(tap((peers) => peers.clear()))',
    'peers$.pipe(map((peers) => [...peers.values()].filter((peer) => (peer.status = "failed"))))',
  ])("can't modify the simulation's state: %s", async (code) => {
    const simulation = await played(run)
    new Pipe(code, simulation.recordingOf('ada')).outputAt(run.endMs)
    expect(simulation.frame('ada')).toEqual(await lastFrame(run))
  })

  it.each([
    ['updates$.pipe(', 'not a valid JavaScript expression. SyntaxError'],
    ['updates$.pipe(fliter(() => true))', 'threw an error. ReferenceError: fliter is not defined'],
    ['updates$.subscribe()', 'must evaluate to an Observable'],
    ['', 'must evaluate to an Observable'],
    ['updates$.pipe(map(({ a }) => a.b))', 'Your pipe errored. TypeError'],
  ])('produces an error that explains the problem if its code is "%s"', (code, problem) => {
    expect(outputOf(code).problem).toContain(problem)
  })
})
