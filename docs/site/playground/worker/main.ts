// The library runs in this Web Worker so that a long replay, or an infinite loop in the visitor's pipe, can't freeze
// the page.
//
// The library uses built-ins that some supported browsers lack. scripts/check-browser-code.mjs refuses any others.
import 'core-js/modules/es.error.is-error'
import 'core-js/modules/es.map.get-or-insert'
import 'core-js/modules/es.map.get-or-insert-computed'
import 'core-js/modules/es.promise.with-resolvers'
import 'core-js/modules/es.symbol.async-dispose'
import 'core-js/modules/es.symbol.dispose'
import 'core-js/modules/es.weak-map.get-or-insert'
import 'core-js/modules/es.weak-map.get-or-insert-computed'
import 'core-js/modules/web.url.can-parse'
import 'core-js/stable/iterator'
import { asyncScheduler } from 'rxjs'
import { formatRun } from '../run/link.js'
import type { Answer, Request } from '../run/requests.js'
import type { Run } from '../run/run.js'
import { Pipe } from './pipe.js'
import type { Recording } from './recording.js'
import { Simulation } from './simulation.js'
import { testSource } from './test-source.js'

let current: { readonly run: Run; readonly simulation: Simulation } | undefined
let pipe: Pipe | undefined

const answer = (message: Answer): void => postMessage(message)

const progressIntervalMs = 250
let progressAtMs = 0

/** Tells the page that we're still simulating. A timer couldn't, because the simulation may not yield. */
const reportProgress = (): void => {
  if (performance.now() - progressAtMs < progressIntervalMs) return
  progressAtMs = performance.now()
  answer({ kind: 'progress' })
}

// Requests don't overlap, because the page waits for both answers before sending another. Rejections go through
// `reportError`, since the page is only notified of uncaught errors.
addEventListener('message', ({ data }: MessageEvent<Request>) => void serve(data).catch(reportError))

const serve = async ({ run, code, wantsTest }: Request): Promise<void> => {
  const simulation =
    current !== undefined && continues(run, current.run)
      ? current.simulation
      : await Simulation.start(run, reportProgress)
  current = { run, simulation }
  await simulation.play(run)
  const recording = simulation.recordingOf(run.watched)
  answer({
    kind: 'frame',
    frame: simulation.frame(run.watched),
    test: wantsTest ? testSource(run, simulation) : undefined,
  })
  answer({ kind: 'pipe', output: code === undefined ? { marbles: [] } : pipeFor(code, recording).outputAt(run.endMs) })
}

/** Returns whether `run` extends the run played so far, regardless of which node is watched. */
const continues = (run: Run, played: Run): boolean => {
  const playedCount = played.actions.length
  const beginning = { ...run, actions: run.actions.slice(0, playedCount), endMs: played.endMs, watched: played.watched }
  const nextMs = run.actions[playedCount]?.atMs ?? run.endMs
  return nextMs >= played.endMs && formatRun(beginning) === formatRun(played)
}

const pipeFor = (code: string, recording: Recording): Pipe => {
  if (pipe?.code === code && pipe.recording === recording) return pipe
  pipe?.stop()
  pipe = new Pipe(code, recording)
  // Time-based operators such as `debounceTime` use `asyncScheduler`, so point it at the pipe's virtual clock. The
  // library itself never uses it.
  const { scheduler } = pipe
  Object.assign(asyncScheduler, { now: scheduler.now.bind(scheduler), schedule: scheduler.schedule.bind(scheduler) })
  return pipe
}
