import { Backoff } from '../../../../lib/pure/pacing.js'
import type { Environment } from '../environment.js'
import { HeartbeatIntervals } from '../evidence/phi.js'
import { FailedProbes } from '../evidence/probe-loss.js'
import { Suspicion } from '../evidence/suspicion.js'
import type { SuspicionReport } from '../messages/message.js'
import { defaultPauseToleranceMs, refutationMargin } from '../tuning.js'

/** The first and the longest backoff after a false alarm. */
const minBackoffRounds = 8
const maxBackoffRounds = 64

/** The evidence of whether one peer is alive. All times are in awake time. */
export class Liveness {
  readonly intervals: HeartbeatIntervals
  /** The probes that the peer failed since its last heartbeat or ack. */
  failedProbes: FailedProbes | undefined
  /** The suspicion that the peer has not refuted. A failed peer keeps it. */
  suspicion: Suspicion | undefined
  /** Set after a false alarm: for a while, failed probes count only if the heartbeats of the peer stop, too. */
  falseAlarms: Backoff | undefined
  /** How long the peer needed to refute a suspicion, at most, since this node last reached its port. */
  slowestRefutationMs = 0
  /** When another node last asked this one to probe the peer. */
  helpedMs = -Infinity
  /** When an indirect probe by this node last showed a broken link between the peer and another one. */
  brokenLinkMs = -Infinity
  /** The shortest exchange with the peer. Longer ones have waited for a connection, or behind writes. */
  shortestRoundTripMs: number | undefined
  /** Whether this node's latest exchange found the peer's port closed, or another process there. A timeout does not count. */
  isPortClosed = false

  constructor(
    public heartbeat: number,
    private readonly environment: Pick<Environment, 'settings' | 'now'>,
  ) {
    this.intervals = new HeartbeatIntervals(environment.settings, environment.now.awakeMs)
  }

  /** The time since the last newer heartbeat or ack. */
  get silentMs(): number {
    return this.environment.now.awakeMs - this.intervals.lastMs
  }

  /** Takes a higher heartbeat, and returns the suspicion that it refutes. */
  heartbeatRose(heartbeat: number): Suspicion | undefined {
    const { suspicion } = this
    const { settings, now } = this.environment
    this.heartbeat = heartbeat
    if (suspicion?.isRefutedBy(heartbeat) !== true) return undefined
    const refutationMs = now.awakeMs - suspicion.sinceMs
    // A pause or a partition delays a refutation, too, but says nothing about the distance to the peer.
    const isPrompt = refutationMargin * refutationMs <= defaultPauseToleranceMs(settings.roundIntervalMs)
    if (isPrompt && suspicion.unreachableFrom.length > 0)
      this.slowestRefutationMs = Math.max(this.slowestRefutationMs, refutationMs)
    this.clearDoubts()
    this.falseAlarm()
    return suspicion
  }

  /** The new heartbeat has come from a node that takes the peer for alive, so it ends the silence. */
  showedLife(backlogUntilMs: number): void {
    this.intervals.arrived(this.environment.now.awakeMs, backlogUntilMs)
    if (this.heartbeat > (this.failedProbes?.staleHeartbeat ?? 0)) this.failedProbes = undefined
  }

  replied(elapsedMs: number): void {
    this.isPortClosed = false
    this.shortestRoundTripMs = Math.min(this.shortestRoundTripMs ?? Infinity, elapsedMs)
    this.falseAlarms = undefined
    this.slowestRefutationMs = 0
  }

  exchangeFailed(isPortClosed: boolean): void {
    this.isPortClosed = isPortClosed
  }

  /** Ends the silence of a peer that answered a direct or indirect probe, even if its heartbeat has not risen. */
  acknowledged(): void {
    this.intervals.lastMs = this.environment.now.awakeMs
    this.clearDoubts()
  }

  /** Starts the record of the failed probes: see `failedProbesOf`. */
  doubted(staleHeartbeat: number): FailedProbes {
    this.failedProbes = new FailedProbes(staleHeartbeat)
    return this.failedProbes
  }

  /** Records a report against the peer. Returns whether it says anything new. */
  suspect(report: Omit<SuspicionReport, 'name' | 'generation'>): boolean {
    this.suspicion ??= new Suspicion()
    return this.suspicion.merge(report, this.environment.now)
  }

  clearDoubts(): void {
    this.failedProbes = undefined
    this.suspicion = undefined
  }

  /**
   * The peer failed a probe but is alive, as happens when a link is cut. Each false alarm costs several nodes a probe, so the backoff
   * doubles until the peer answers this node again.
   */
  falseAlarm(): void {
    const { roundIntervalMs } = this.environment.settings
    const { awakeMs } = this.environment.now
    this.falseAlarms ??= new Backoff(minBackoffRounds * roundIntervalMs, maxBackoffRounds * roundIntervalMs)
    if (!this.falseAlarms.isActive(awakeMs)) this.falseAlarms.failed(awakeMs)
  }

  /** The peer keeps its suspicion, so that only a refutation ends the failure. */
  declaredFailed(): void {
    this.intervals.isSkipped = true
    this.failedProbes = undefined
  }

  askedToProbe(nowMs: number): void {
    this.helpedMs = nowMs
  }

  linkBroke(nowMs: number): void {
    this.brokenLinkMs = nowMs
  }
}
