import type { Mutant } from '../fault-simulation/mutants/mutants.js'

interface HistoryMutant extends Mutant {
  /** The workload's file name, or `together` for all the workloads that can be combined. */
  readonly workload: string
  /** A seed whose history has a fault, because the point is that the fault doesn't excuse the mutant. */
  readonly seed: number
  readonly rule: string
}

const repeatsRunAfterSplit: Mutant = {
  name: 'run-repeats-20-s-after-a-split',
  file: '../../features/jobs/job.ts',
  text: 'const { status } = context.gossip',
  replacement: `const { status } = context.gossip
    const repeat = () => {
      const last = context.records.last(this.key)
      if (last?.state === 'completed' && context.gossip.status === 'ready')
        this.write$(last, { ...last, epoch: last.epoch + 1, round: last.round + 1, state: 'pending' }).subscribe()
    }
    context.gossip.membership$.subscribe(({ kind }) => {
      if (kind === 'recovered' && schedule !== undefined) context.namespace.scheduler.schedule(repeat, 20_000)
    })`,
}

const holdsTooLittle: Mutant = {
  name: 'starting-node-holds-a-quarter-of-its-limit',
  file: '../../features/messages/delivery/held-messages.ts',
  text: 'new EnvelopeStore(context.maxUnackedBytes,',
  replacement: 'new EnvelopeStore(context.maxUnackedBytes / 4,',
}

export const mutants: readonly HistoryMutant[] = [
  {
    name: 'reset-gives-up-on-a-healthy-owner',
    file: '../../features/rate-limit/limiter.ts',
    text: 'if (this.router.isCircuitOpen(usage.key)) this.#giveUpOnOwner(usage)',
    replacement: "if (command.kind === 'reset' || this.router.isCircuitOpen(usage.key)) this.#giveUpOnOwner(usage)",
    workload: 'rate-limits',
    seed: 610_000_046,
    rule: 'only a fault or an overload causes a warning',
  },
  {
    name: 'circuit-never-closes',
    file: '../../features/rate-limit/router.ts',
    text: 'finalize(() => this.#openCircuits.delete(owner)),',
    replacement: '',
    workload: 'rate-limits',
    seed: 610_000_014,
    rule: 'only a fault or an overload causes a warning',
  },
  {
    name: 'local-counting-goes-unreported',
    file: '../../features/rate-limit/cluster.ts',
    text: "this.node.report({ kind: 'rate-limit-local', key: this.name, message })",
    replacement: '',
    workload: 'rate-limits',
    seed: 910_000_069,
    rule: 'no client exceeds the bound',
  },
  {
    name: 'majority-counts-locally-after-a-failure',
    file: '../../features/rate-limit/router.ts',
    text: 'return this.cluster.subscriptions.closed ||',
    replacement: `const hasFailed = [...this.cluster.gossip.members.values()].some(({ status }) => status === 'failed')
      return hasFailed || this.cluster.subscriptions.closed ||`,
    workload: 'rate-limits',
    seed: 910_000_038,
    rule: 'no client exceeds the bound',
  },
  {
    name: 'backups-get-no-counters',
    file: '../../features/rate-limit/table.ts',
    text: 'const holders = [owner, backup, best(staying)]',
    replacement: 'const holders = [owner, best(staying)]',
    workload: 'rate-limits',
    seed: 155,
    rule: 'no hit is forgotten',
  },
  {
    name: 'owner-ignores-resets',
    file: '../../features/rate-limit/express.ts',
    text: "if (command.kind === 'reset') reset(counter, writer, nowMs)",
    replacement: '',
    workload: 'rate-limits',
    seed: 610_000_003,
    rule: 'a reset clears the earlier hits, and no others',
  },
  {
    name: 'copied-hits-last-3-s-too-long',
    file: '../../features/rate-limit/replication.ts',
    text: 'originMs: nowMs - ageMs }',
    replacement: 'originMs: nowMs - ageMs + 3000 }',
    workload: 'rate-limits',
    seed: 500_000_014,
    rule: 'no client is refused below its limit',
  },
  {
    ...repeatsRunAfterSplit,
    workload: 'jobs',
    seed: 50,
    rule: 'a run starts once, unless its node dies or the cluster is split',
  },
  {
    ...repeatsRunAfterSplit,
    workload: 'stored-jobs',
    seed: 36,
    rule: 'a run whose end is recorded never starts again',
  },
  {
    name: 'route-keeps-a-relay-that-has-left',
    file: '../network/channels/routes.ts',
    text: '[via.value ?? peer, ...context.relays()]',
    replacement: 'via.value === undefined ? context.relays() : [via.value]',
    workload: 'broadcasts',
    seed: 5,
    rule: 'only a fault loses a broadcast, and a cut link only for 10 s',
  },
  {
    name: 'returning-peer-causes-no-gap',
    file: '../../features/messages/delivery/inferred-gaps.ts',
    text: 'boolean => next.now?.generation === now.generation',
    replacement: 'boolean => false',
    workload: 'broadcasts',
    seed: 918,
    rule: 'a broadcast arrives, or the receiver sees a gap before the next one',
  },
  {
    name: 'recovered-peer-is-listed-before-a-catch-up',
    file: '../../features/presence/peers.ts',
    text: 'switchMap(() => namespace.isCurrent$(peer)),',
    replacement: 'switchMap(() => (hasRecovered ? [true] : namespace.isCurrent$(peer))),',
    workload: 'presence',
    seed: 50,
    rule: 'nobody is announced who has gone',
  },
  {
    name: 'silent-connection-is-kept-for-10-s',
    file: '../../features/messages/delivery/peer-sender.ts',
    text: 'const stallTimeoutMs = 2000',
    replacement: 'const stallTimeoutMs = 10_000',
    workload: 'calls',
    seed: 61,
    rule: 'only a fault fails a call, and a cut link only for 10 s',
  },
  {
    ...holdsTooLittle,
    workload: 'together',
    seed: 284,
    rule: 'only a fault loses a broadcast, and a cut link only for 10 s',
  },
  { ...holdsTooLittle, workload: 'together', seed: 284, rule: 'no gap appears without a fault' },
  {
    name: 'lost-lease-expires-2-s-late',
    file: '../../integrations/gossiper/lost-leases.ts',
    text: 'checkIntervalMs = 250',
    replacement: 'checkIntervalMs = 2250',
    workload: 'streams/index',
    seed: 208_280_169,
    rule: 'Gossiper: each change continues from the one before',
  },
]
