import fc from 'fast-check'
import * as testing from 'grapevine-rx/testing'
import { compileFunction } from 'node:vm'
import type { Marble } from '../../site/playground/run/frame.js'
import { parseRun } from '../../site/playground/run/link.js'
import { type Run, until } from '../../site/playground/run/run.js'
import { scenes } from '../../site/playground/run/scenes.js'
import { Pipe } from '../../site/playground/worker/pipe.js'
import { Simulation } from '../../site/playground/worker/simulation.js'
import { testSource } from '../../site/playground/worker/test-source.js'
import { anchors, read } from '../docs/support.js'
import { runs } from './runs.js'

const played = (run: Run): Simulation => {
  const simulation = new Simulation(run)
  simulation.play(run)
  return simulation
}

const lastFrame = (run: Run) => played(run).frame(run.watched)

const texts = (marbles: readonly Marble[]): string[] => marbles.map(({ text }) => text)

describe('the scenes show what their texts say', () => {
  test('each has a text', () => {
    expect([...anchors(read('docs/playground.md'))]).toEqual(expect.arrayContaining(Object.keys(scenes)))
  })

  test('the writes of ada reach cem although their link is cut', () => {
    const { updates, failures } = lastFrame(scenes['a-write-spreads'])
    expect(updates.map(({ label }) => label)).toEqual(['1', '2', '3', '4'])
    expect(failures).toEqual([])
  })

  test('only the crash is a failure, and the pause raises phi', () => {
    const { peers, failures, phi, suspectPhi } = lastFrame(scenes['a-crash-a-pause-and-a-leave'])
    expect(texts(failures)).toEqual([expect.stringContaining('bob has failed')])
    expect(texts(peers)).toContain('dan: left')
    const ofCem = phi.find(({ peer }) => peer === 'cem')!.samples.map((sample) => sample.phi)
    expect(Math.max(...ofCem)).toBeGreaterThan(suspectPhi)
  })

  test('the other side of a partition fails, and its write arrives afterwards', () => {
    const { updates, failures, nodes } = lastFrame(scenes['a-partition-heals'])
    expect(failures.map(({ label }) => label).sort()).toEqual(['c', 'd', 'e'])
    expect(texts(updates)).toContain('dan set counter to 3')
    expect(nodes.slice(1).map(({ seenAs }) => seenAs)).toEqual(['alive', 'alive', 'alive', 'alive'])
  })

  test('a deploy delivers each last value, without a failure', () => {
    const { updates, failures } = lastFrame(scenes['a-deploy-loses-nothing'])
    expect(updates.filter(({ tone }) => tone === 'value').map(({ label }) => label)).toEqual(['1', '2', '3'])
    expect(failures).toEqual([])
  })
})

test.each(['crash', 'leave'] as const)('a node has no view of its peers between its %s and its restart', (kind) => {
  const run = parseRun(`seed=1&nodes=3&end=6000&do=0-${kind}-ada,3000-restart-ada&watch=ada`)
  const viewAt = (atMs: number) => lastFrame(until(run, atMs)).nodes.map(({ seenAs }) => seenAs)
  expect(viewAt(2000)).toEqual([undefined, undefined, undefined])
  expect(viewAt(6000)).toEqual([undefined, 'alive', 'alive'])
})

test('a run does not depend on the frame rate [slow]', () => {
  const isSame = (run: Run, stepMs: number) => {
    const simulation = new Simulation(run)
    for (let atMs = 0; atMs < run.endMs; atMs += stepMs) simulation.play(until(run, atMs))
    simulation.play(run)
    expect(simulation.frame(run.watched)).toEqual(lastFrame(run))
  }
  fc.assert(fc.property(runs, fc.integer({ min: 16, max: 250 }), isSame), { numRuns: 10 })
})

describe('the test that is written for a run', () => {
  const execute = (source: string): void => {
    const runBody = (_title: string, body: () => void) => body()
    Reflect.apply(compileFunction(source, ['require', 'test', 'expect']), undefined, [() => testing, runBody, expect])
  }
  const sourceOf = (run: Run) => testSource(run, played(run).recordingOf(run.watched))

  it('passes [slow]', () => {
    fc.assert(
      fc.property(runs, (run) => execute(sourceOf(run))),
      { numRuns: 40 },
    )
  })

  it('passes although the samples of phi have changed the run', () => {
    const actions = '0-loss-30,0-pause-bob,2100-crash-cem,5100-resume-bob,5200-write-bob'
    expect(() => execute(sourceOf(parseRun(`seed=12&nodes=4&end=15000&do=${actions}&watch=ada`)))).not.toThrow()
  })

  it('fails if the cluster behaves differently', () => {
    const source = sourceOf(until(scenes['a-crash-a-pause-and-a-leave'], 6000))
    expect(() => execute(source.replace("cluster.crash('bob')", ''))).toThrow('bob has failed')
  })
})

describe('the pipe of the visitor', () => {
  const run = until(scenes['a-crash-a-pause-and-a-leave'], 2000)
  const outputOf = (code: string) => new Pipe(code, played(run).recordingOf('ada')).outputAt(run.endMs)

  it('emits at the times of the run', () => {
    const { marbles } = outputOf('updates$.pipe(map(({ peer }) => peer)); ')
    expect(texts(marbles)).toEqual(['bob', 'dan'])
    expect(marbles.map(({ atMs }) => atMs)).toEqual(lastFrame(run).updates.map(({ atMs }) => atMs))
  })

  it.each([
    ['of({ count: 1n })', '{"count":"1"}'],
    ['of({ toJSON: () => undefined })', 'a value that has no JSON'],
    ['defer(() => { const ring = {}; ring.next = ring; return of(ring) })', 'a value that has no JSON'],
  ])('goes on after the value of "%s"', (code, text) => {
    expect(texts(outputOf(code).marbles)).toEqual([text, 'the pipe completes'])
  })

  it.each([
    'updates$.pipe(filter((update) => (update.value = 2)))',
    'peers$.pipe(tap((peers) => peers.clear()))',
    'peers$.pipe(map((peers) => [...peers.values()].filter((peer) => (peer.status = "failed"))))',
  ])('cannot change the run with "%s"', (code) => {
    const simulation = played(run)
    new Pipe(code, simulation.recordingOf('ada')).outputAt(run.endMs)
    expect(simulation.frame('ada')).toEqual(lastFrame(run))
  })

  it.each([
    ['updates$.pipe(', 'not a valid JavaScript expression. SyntaxError'],
    ['updates$.pipe(fliter(() => true))', 'has thrown an error. ReferenceError: fliter is not defined'],
    ['updates$.subscribe()', 'must result in an Observable'],
    ['', 'must result in an Observable'],
    ['updates$.pipe(map(({ a }) => a.b))', 'has ended with an error. TypeError'],
  ])('explains what is wrong with "%s"', (code, problem) => {
    expect(outputOf(code).problem).toContain(problem)
  })
})
