import type { Command } from 'commander'
import { isRight } from 'fp-ts/lib/Either.js'
import {
  distinct,
  filter,
  firstValueFrom,
  merge,
  type Observable,
  of,
  startWith,
  Subject,
  switchMap,
  takeUntil,
  tap,
  timer,
} from 'rxjs'
import { BoundedMap } from '../core/lib/bounded-map.js'
import { createGossip, nssocketTransport } from '../index.js'
import type { Address, Diagnostic, Gossip, PeerName, Transport } from '../index.js'
import { wireLimits } from '../network/wire/bytes.js'
import type { Message } from '../protocol/index.js'
import { collect, type CommandEnvironment, readSecret, UsageError, whenAborted } from './command.js'

/** The flags with which a command finds a cluster. */
export interface ClusterFlags {
  readonly cluster: string
  readonly seed?: readonly string[]
  readonly key?: string
}

/** Adds a command that has the `ClusterFlags`. */
export const clusterCommand = (program: Command, nameAndArguments: string): Command =>
  program
    .command(nameAndArguments)
    .requiredOption('-c, --cluster <name>', 'name of the cluster (required)')
    .option(
      '-s, --seed <host:port>',
      'a node of the cluster; repeat it for several, give a range of ports such as host:9000-9015, or use srv:NAME',
      collect,
    )
    .option('-k, --key <file>', "file with the cluster's keys, one per line (default: $GOSSIP_KEY)")

/** The options of a node that finds this cluster. */
export const nodeOptions = ({ cluster, seed = [], key }: ClusterFlags) => {
  const secret = readSecret('--key', key, 'GOSSIP_KEY')
  return {
    cluster,
    seeds: seed.flatMap((seeds) => seeds.split(',')),
    encryptionKeys: secret === undefined ? undefined : secret.trim().split(/\s+/),
  }
}

/** How long a command waits for a reply. An exchange takes a few milliseconds; a lost message costs a second. */
export const replyTimeoutMs = 3500

/** The cluster may have raised its limits, so an observer accepts the most that a node can send. */
const { maxNameBytes: _, ...largestSizes } = wireLimits
const limits = { ...largestSizes, maxKeysPerPeer: 10_000_000, maxStateBytes: 2 ** 30 }

/**
 * Calls `use` with a node that observes the cluster and already knows its members. Prints the lines that it returns, until they end
 * or the signal aborts, and then stops the node.
 *
 * Throws an error with the most helpful reason if the cluster is not found.
 */
export const observe = async (
  flags: ClusterFlags & { readonly why?: string },
  { stdout, signal }: CommandEnvironment,
  use: (gossip: Gossip, source: Source) => string | Observable<string>,
): Promise<void> => {
  const { seeds, ...options } = nodeOptions(flags)
  if (seeds.length === 0) throw new UsageError('--seed <host:port> is missing: a node of the cluster')
  const source = new Source(nssocketTransport(), flags.why)
  // Nobody connects to an observer.
  const gossip = createGossip(
    { ...options, limits, seeds, observer: true, advertise: '127.0.0.1' },
    { transport: source.transport },
  )
  const problems: Diagnostic[] = []
  // A list, a range of ports or a DNS name may stand for further nodes, which the observer goes on to try.
  const isOneAddress = /^(\[[^,]*\]|[\d.]+):\d+$/.test(seeds.join())
  const allSeedsFailed$ = gossip.diagnostics$.pipe(
    filter(({ kind }) => kind in advice),
    tap((problem) => problems.push(problem)),
    filter(({ kind }) => kind === 'seeds' || isOneAddress),
  )
  // The search of a long range goes on for as long as it finds further closed ports.
  const closedPorts$ = source.transport.problems$.pipe(
    filter(({ refused }) => refused),
    distinct(({ address }) => address),
  )
  const silence$ = merge(source.replies$, closedPorts$).pipe(
    startWith(undefined),
    switchMap(() => timer(replyTimeoutMs)),
  )
  try {
    const joined = gossip.start().then(() => gossip.joined())
    await firstValueFrom(merge(joined, allSeedsFailed$, silence$, whenAborted(signal)), { defaultValue: undefined })
    if (signal.aborted) return
    if (gossip.status.kind !== 'ready') {
      throw new Error(`found no node of cluster "${options.cluster}" at ${seeds.join(', ')}: ${reasonOf(problems)}`)
    }
    const lines = use(gossip, source)
    const lines$ = typeof lines === 'string' ? of(lines) : lines.pipe(takeUntil(whenAborted(signal)))
    await lines$.forEach((line) => void stdout.write(`${line}\n`))
  } finally {
    await gossip.stop()
  }
}

/** The advice for each kind of problem. The most specific kind comes first. */
const advice = {
  seeds: 'check that this is a full DNS name, and that the name server knows it',
  'refused-by-peer': 'check --cluster and --key',
  'other-key': 'check --key',
  'refused-message': 'another program listens there',
  unreachable: 'check the address',
} satisfies Partial<Record<Diagnostic['kind'], string>>

const reasonOf = (problems: readonly Diagnostic[]): string => {
  for (const [kind, check] of Object.entries(advice)) {
    const problem = problems.find((candidate) => candidate.kind === kind)
    // A diagnostic ends with advice about options, which a command does not have.
    if (problem !== undefined) return `${problem.message.replace(/; [^;]*$/, '')}; ${check}`
  }
  return 'nobody answers; check that this is the gossip port, and check --key'
}

/** The member that answers an observer, as its replies show it. */
export class Source {
  name: PeerName = ''
  /** Where the observer has reached it, which may be a tunnel. */
  address: Address | undefined
  /** The member's explanation of the last failure of the peer `why`. */
  explanation: string | undefined
  readonly replies$: Observable<void>
  /** The transport for the observer. */
  readonly transport: Transport
  #repliedMs = performance.now()

  /** @param why The first digest asks about this peer, so that the question needs no exchange of its own. */
  constructor(inner: Transport, why: PeerName | undefined) {
    const replies = new Subject<void>()
    const asked = new BoundedMap<number, Address>(100)
    const asking = (message: Message): Message =>
      message.type === 'digest' && this.name === '' ? { ...message, why } : message
    this.replies$ = replies.asObservable()
    this.transport = {
      listen: (sessions, bind) => inner.listen(sessions, bind),
      close: (flushMs) => inner.close(flushMs),
      send: (to, message, route) => {
        if (message.type === 'digest') asked.set(message.exchange, to)
        inner.send(to, asking(message), route)
      },
      problems$: inner.problems$,
      received$: inner.received$.pipe(
        tap(({ content }) => {
          if (!isRight(content) || content.right.type !== 'reply') return
          if (this.explanation === undefined) this.name = content.right.sender.name
          if (this.name === content.right.sender.name) this.address = asked.get(content.right.exchange)
          this.explanation ??= content.right.why
          this.#repliedMs = performance.now()
          replies.next()
        }),
      ),
    }
  }

  get silentForMs(): number {
    return performance.now() - this.#repliedMs
  }
}
