import type { Mutant } from '../mutants/mutants.js'
import { runMutant } from '../mutants/run.js'
import { type HistoryKind, violationsIn } from './histories.js'

const seeds = { calm: 4, faults: 12, cuts: 2, strangers: 1, splits: 3, setups: 6 }

test.each([
  ['calm', 'a resting cluster gossips little, but evenly, and its healthy peers look healthy'],
  ['faults', 'a fault is detected in time, whether the cluster is resting, waking or coming to rest'],
  ['cuts', "a resting node doesn't depend on its neighbors"],
  ['strangers', 'a resting cluster keeps mixing'],
  ['setups', 'regular rounds, small digests, DNS seeds and long pauses work at rest'],
  ['splits', 'a resting cluster detects a partition as fast as a busy one'],
] as const)('random %s: %s', (kind, _) => expect(violationsIn(kind, seeds[kind])).toEqual([]), 600_000)

const mutants: readonly (Mutant & { readonly kind: HistoryKind; readonly rule: string })[] = [
  {
    name: 'visits-replace-no-round',
    file: 'rounds/rest.ts',
    text: '!this.#exchangedMs.has(name)',
    replacement: 'true',
    kind: 'calm',
    rule: 'a node starts an exchange in about half of its rounds',
  },
  {
    name: 'rest-allows-long-gaps',
    file: 'rounds/rest.ts',
    text: 'maxIntervalRounds = 1.2',
    replacement: 'maxIntervalRounds = 8',
    kind: 'calm',
    rule: 'a node takes part in an exchange at least every 1.4 s',
  },
  {
    name: 'probes-replace-rounds',
    file: 'state/digests/digest.ts',
    text: 'complete || rows.length > fewRows',
    replacement: 'true',
    kind: 'calm',
    rule: 'a node takes part in an exchange at least every 1.4 s',
  },
  {
    name: 'phi-ignores-the-rest',
    file: 'state/peers/phi-of-peer.ts',
    text: 'restingRoundsPerHop = 0.6',
    replacement: 'restingRoundsPerHop = 0',
    kind: 'calm',
    rule: "at most 1 in 1,000 of a healthy peer's phis exceeds 3",
  },
  {
    name: 'status-changes-end-no-rest',
    file: 'rounds/rest.ts',
    text: 'isAtRest = mayRest(this.state)',
    replacement: 'isAtRest = peers.isAtRest || mayRest(this.state)',
    kind: 'faults',
    rule: 'after a status change, every node starts an exchange per round',
  },
  {
    name: 'false-alarms-end-no-rest',
    file: 'rounds/rest.ts',
    text: 'liveness.falseAlarms?.isActive(now.awakeMs) === true',
    replacement: 'false',
    kind: 'cuts',
    rule: "a node that can't reach its neighbors gossips with other peers",
  },
  {
    name: 'rest-meets-no-strangers',
    file: 'rounds/rest.ts',
    text: 'contactsPerStranger = 32',
    replacement: 'contactsPerStranger = Infinity',
    kind: 'strangers',
    rule: "resting nodes also gossip with peers that aren't their neighbors",
  },
  {
    name: 'visits-shift-regular-rounds',
    file: 'rounds/gossip-rounds.ts',
    text: 'state.settings.roundJitterMs > 0',
    replacement: 'true',
    kind: 'setups',
    rule: 'rounds without jitter stay regular',
  },
  {
    name: 'small-digests-allow-rest',
    file: 'rounds/rest.ts',
    text: 'budget.digestBytes >= 2 * stableDigestBytes',
    replacement: 'true',
    kind: 'setups',
    rule: "a node with small digests doesn't rest",
  },
  {
    name: 'seed-contacts-are-visits',
    file: 'wiring/loop.ts',
    text: 'message.to === formatAddress(this.state.own.address)',
    replacement: 'true',
    kind: 'setups',
    rule: "contacts through a seed's DNS name start no rounds",
  },
  {
    name: 'neighbors-are-read-once',
    file: 'rounds/rest.ts',
    text: 'this.#neighbors = isAtRest',
    replacement: 'if (isAtRest !== peers.isAtRest) this.#neighbors = isAtRest',
    kind: 'setups',
    rule: 'a neighbor that has left gets no contacts',
  },
  {
    name: 'suspicions-hasten-no-probes',
    file: 'failure-detection/probes.ts',
    text: 'isAlarmed && hasRestedSince(state, peer)',
    replacement: 'false',
    kind: 'splits',
    rule: 'both sides report a partition within 7.5 s',
  },
]

test.each(mutants)(
  'random $kind catch the mutant $name',
  async (mutant) => {
    const contents = `import { isViolated } from './histories.js'
      process.stdout.write(String(isViolated('${mutant.kind}', ${seeds[mutant.kind]}, ${JSON.stringify(mutant.rule)})))`
    expect(await runMutant(mutant, { stdin: { contents, resolveDir: __dirname } })).toBe('true')
  },
  600_000,
)
