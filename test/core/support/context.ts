import type { Instant } from '../../../src/core/lib/clock.js'
import { LossRate } from '../../../src/core/state/evidence/probe-loss.js'
import { RecentLoss } from '../../../src/core/evidence/recent-loss.js'
import { RoundTripTimes } from '../../../src/core/state/evidence/round-trip-times.js'
import type { Diagnostic } from '../../../src/core/state/events.js'
import { Identity } from '../../../src/core/joining/identity.js'
import { NameClaim } from '../../../src/core/joining/name-claim.js'
import { PeerTable } from '../../../src/core/state/peers/peer-table.js'
import type { Delta } from '../../../src/core/state/messages/message.js'
import type { Settings } from '../../../src/core/state/settings.js'
import { Deadlines } from '../../../src/core/state/maps/deadlines.js'
import { OwnPeer } from '../../../src/core/state/own/own-peer.js'
import type { Replica } from '../../../src/core/state/peers/replica.js'
import type { Context, Effect } from '../../../src/core/step.js'
import { seededRandom } from '../../../src/lib/random.js'
import { jsonSizes } from '../../../src/network/wire/sizes.js'
import { addressOf, delta } from './make.js'
import { at, generationAt, testSettings } from './settings.js'

/** An `Identity` that sends no probes. */
export const makeIdentity = (context: Context): Identity => new Identity(context, new NameClaim(context, () => {}))

/** The context and the peer table of one node, with a clock that the test sets. */
export class Parts {
  readonly effects: Effect[] = []
  readonly own: OwnPeer
  readonly context: Context & { now: Instant }
  readonly peers: PeerTable

  constructor(changed: Partial<Settings> = {}, seed = 0xabcdef1, name = 'me') {
    const settings = { ...testSettings, ...changed }
    this.own = new OwnPeer(name, addressOf(name), generationAt(0), new Deadlines(), jsonSizes, settings)
    const emit = (effect: Effect): void => void this.effects.push(effect)
    this.context = {
      settings,
      random: seededRandom(seed),
      sizes: jsonSizes,
      own: this.own,
      lastFailures: new Map(),
      lossRate: new LossRate(),
      recentLoss: new RecentLoss(settings.roundIntervalMs),
      roundTrips: new RoundTripTimes(settings.probeTimeoutMs, settings.exchangeTimeoutMs),
      now: at(0),
      emit,
      report: (diagnostic) => emit({ kind: 'diagnostic', diagnostic }),
    }
    this.peers = new PeerTable(this.context)
  }

  get nowMs(): number {
    return this.context.now.monotonicMs
  }

  set nowMs(ms: number) {
    this.context.now = at(ms)
  }

  /** Adds a peer as if this delta had arrived. */
  meet(name: string, parts: Partial<Delta> = {}): Replica {
    const said = delta({ name, ...parts })
    const replica = this.peers.add(said)
    this.peers.trackBytes(replica, () => replica.apply(said, Infinity, this.nowMs))
    if (said.status !== 'alive') replica.setStatus(said.status, this.nowMs - said.ageMs, this.nowMs)
    return replica
  }

  get diagnostics(): Diagnostic[] {
    return this.effects.flatMap((effect) => (effect.kind === 'diagnostic' ? [effect.diagnostic] : []))
  }
}
