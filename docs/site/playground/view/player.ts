import { shallowReactive } from 'vue'
import { blankFrame, firstPipe, type Frame, type PipeOutput } from '../run/frame.js'
import { DamagedLinkError, parseRun } from '../run/link.js'
import type { Answer } from '../run/requests.js'
import { type Command, limits, namesOf, type Run, until } from '../run/run.js'
import { isSceneId, opening, type SceneId, scenes } from '../run/scenes.js'
import { after, firstSituation, isCut, isPossible, type Situation } from '../run/situation.js'
import { WorkerClient } from './worker-client.js'

/**
 * Caps the real time that one frame can cover, so the run doesn't jump ahead when a background tab becomes visible
 * again. Below this cap, a slow device keeps up by drawing fewer frames.
 */
const maxStepMs = 1000

export interface PlayerState {
  /** The whole run, including actions that haven't been played yet. Playback stops at its `endMs`. */
  run: Run
  /** The preset scene being played, or undefined for a custom run. */
  sceneId: SceneId | undefined
  /** The node that the buttons act on. The diagrams show `run.watched`, which is a peer once the visitor has acted. */
  selected: string
  nowMs: number
  isPlaying: boolean
  /** Whether we're waiting for the run's first frame. */
  isStarting: boolean
  speed: number
  code: string
  frame: Frame
  output: PipeOutput
  /** The source of the generated test, once the visitor has requested it. */
  test: string | undefined
  problem: string | undefined
}

/** Plays a run in real time, and keeps `state` up to date for the components to render. */
export class Player {
  readonly state: PlayerState
  readonly #worker: WorkerClient
  #isStale = true
  /** Whether the visitor has stopped time. Time also stops at the end of a scene, but then acting restarts it. */
  #isHeld = false
  /** Whether we've loaded another run since our last request, so that its answers no longer apply. */
  #isAnswerOutdated = false
  #wantsTest = false
  #isPipeStopped = false
  #animation = 0

  constructor(workerUrl: string, frame: Frame) {
    this.state = shallowReactive({
      run: scenes[opening.sceneId],
      sceneId: opening.sceneId,
      selected: scenes[opening.sceneId].watched,
      nowMs: opening.atMs,
      isPlaying: false,
      isStarting: false,
      speed: 1,
      code: firstPipe,
      frame,
      output: { marbles: [] },
      test: undefined,
      problem: undefined,
    })
    this.#worker = new WorkerClient(workerUrl, {
      answered: (answer) => this.#show(answer),
      pipeStopped: (code, problem) => this.#goOnWithout(code, problem),
      failed: (message) => {
        this.state.output = { marbles: [] }
        this.#stopWith(`The playground stopped: ${message}. Reload the page to try again.`)
      },
    })
  }

  /** The part of the run that has been played so far. */
  get played(): Run {
    return until(this.state.run, this.state.nowMs)
  }

  /** The situation after the actions played so far. `state.frame` lags slightly behind it. */
  get situation(): Situation {
    return this.played.actions.reduce(after, firstSituation(this.state.run))
  }

  start(): void {
    let lastMs = performance.now()
    const tick = (): void => {
      this.#animation = requestAnimationFrame(tick)
      if (this.#worker.isBusy) return
      const nowMs = performance.now()
      if (this.state.isPlaying) this.#advanceBy(Math.min(nowMs - lastMs, maxStepMs) * this.state.speed)
      lastMs = nowMs
      if (this.#isStale) this.#ask()
    }
    tick()
  }

  stop(): void {
    cancelAnimationFrame(this.#animation)
    this.#worker.stop()
  }

  /** Plays the scene or run specified by a URL fragment. Ignores ordinary heading anchors. */
  open(fragment: string): void {
    if (isSceneId(fragment)) return this.#load(scenes[fragment], fragment)
    if (!fragment.includes('=')) return
    try {
      this.#load(parseRun(fragment), undefined)
    } catch (error) {
      if (!(error instanceof DamagedLinkError)) throw error
      this.#stopWith(error.message)
    }
  }

  startOver(nodeCount: number, seed: number): void {
    const [watched = ''] = namesOf({ nodeCount })
    const isHeld = this.#isHeld
    this.#load({ seed, nodeCount, hasJob: false, actions: [], endMs: limits.maxEndMs, watched }, undefined)
    this.setPlaying(!isHeld)
  }

  /**
   * Replays the run from the start. An open-ended run is cut off at the current time, or at its last action if that's
   * later.
   */
  replay(): void {
    const { run, nowMs, sceneId } = this.state
    const endMs = run.endMs < limits.maxEndMs ? run.endMs : Math.max(nowMs, run.actions.at(-1)?.atMs ?? 0)
    this.#load({ ...run, endMs }, sceneId)
  }

  /** Plays or pauses the run. Playing past the end of a scene or linked run keeps the cluster running. */
  setPlaying(isPlaying: boolean): void {
    const { run, nowMs } = this.state
    this.#isHeld = !isPlaying
    this.#change({ isPlaying, problem: undefined, run: nowMs < run.endMs ? run : { ...run, endMs: limits.maxEndMs } })
  }

  /** Performs a command at the current time, discarding any later actions from the scene or link. */
  perform(command: Command): void {
    const { played } = this
    if (!isPossible(this.situation, command)) return
    if (played.actions.length >= limits.maxActions) {
      return this.#stopWith(`Runs are limited to ${limits.maxActions} actions. Start a new cluster to continue.`)
    }
    const actions = [...played.actions, { ...command, atMs: played.endMs }]
    const run = { ...played, actions, endMs: limits.maxEndMs, watched: this.#watchedAfter(command) }
    this.#change({ run, sceneId: undefined, isPlaying: !this.#isHeld, problem: undefined })
  }

  /**
   * Selects a node and shows its streams. Ignores nodes that aren't in the current run, because the previous cluster
   * stays on screen until the next render.
   */
  select(name: string): void {
    const { run } = this.state
    if (namesOf(run).includes(name)) this.#change({ run: { ...run, watched: name }, selected: name })
  }

  setSpeed(speed: number): void {
    this.#change({ speed })
  }

  setCode(code: string): void {
    this.#isPipeStopped = false
    this.#change({ code, output: { marbles: [] } })
  }

  writeTest(): void {
    this.#wantsTest = true
    this.#isHeld = true
    this.#change({ isPlaying: false, test: undefined })
  }

  /**
   * Returns the node to watch after a command. A node's streams are about its peers, so they don't show what happens to
   * the node itself. We switch to a running peer, preferably one with a working link to it.
   */
  #watchedAfter(command: Command): string {
    const { run } = this.state
    if (!('node' in command) || command.kind === 'cut' || command.node !== run.watched) return run.watched
    const { situation } = this
    const names = namesOf(run)
    const sideOf = (name: string): boolean => names.indexOf(name) < situation.splitSize
    const peers = names.filter((name) => name !== command.node && situation.states[name] === 'running')
    const linked = peers.find((name) => sideOf(name) === sideOf(command.node) && !isCut(situation, name, command.node))
    return linked ?? peers[0] ?? run.watched
  }

  #load(run: Run, sceneId: SceneId | undefined): void {
    const { frame, output } = this.state
    this.#isHeld = false
    this.#isAnswerOutdated = true
    this.#wantsTest = false
    this.#change({
      run,
      sceneId,
      selected: run.watched,
      nowMs: 0,
      isPlaying: true,
      isStarting: true,
      frame: blankFrame(run, frame.suspectPhi),
      output: { ...output, marbles: [] },
      test: undefined,
      problem: undefined,
    })
  }

  #advanceBy(ms: number): void {
    const { endMs } = this.state.run
    const nowMs = Math.min(endMs, this.state.nowMs + Math.round(ms))
    this.#change({ nowMs, isPlaying: nowMs < endMs })
    if (nowMs === limits.maxEndMs) this.#stopWith('Runs are limited to ten minutes. Start a new cluster to continue.')
  }

  #ask(): void {
    const code = this.#isPipeStopped ? undefined : this.state.code
    this.#worker.ask({ run: this.played, code, wantsTest: this.#wantsTest })
    this.#isStale = false
    this.#isAnswerOutdated = false
  }

  #show(answer: Answer): void {
    if (this.#isAnswerOutdated) return
    if (answer.kind === 'frame') {
      this.state.frame = answer.frame
      this.state.isStarting = false
      if (answer.test === undefined) return
      this.state.test = answer.test
      this.#wantsTest = false
    } else if (answer.kind === 'pipe' && !this.#isPipeStopped) {
      this.state.output = answer.output
    }
  }

  /** Disables a pipe that hung or threw, unless the visitor has replaced its code in the meantime. */
  #goOnWithout(code: string, problem: string): void {
    this.#isPipeStopped = code === this.state.code
    this.#change({ output: { marbles: [], problem: this.#isPipeStopped ? problem : undefined } })
  }

  #change(change: Partial<PlayerState>): void {
    Object.assign(this.state, change)
    this.#isStale = true
  }

  #stopWith(problem: string): void {
    this.state.isPlaying = false
    this.state.problem = problem
  }
}
