import { filter, firstValueFrom, merge, scan, switchMap, startWith, timer } from 'rxjs'
import { createGossip, type Diagnostic, type Gossip, type GossipOptions } from '../../index.js'
import { UsageError } from '../simulate/usage-error.js'
import { whenAborted } from './aborted.js'
import { type ClusterFlags, nodeOptions, transportOf } from './flags.js'
import { Source } from './source.js'

/** How long a command waits for a reply. An exchange takes a few milliseconds; a lost message costs a second. */
export const replyTimeoutMs = 3500

/** The cluster may have raised its limits, so an observer accepts the most that a node can send. */
const anyState = { maxKeyBytes: 4096, maxDepth: 500, maxKeysPerPeer: 10_000_000, maxStateBytes: 2 ** 30 }
const overTcp = { maxMessageBytes: 2 ** 24, maxEntryBytes: 2 ** 22 }
/** The digests fit the smallest `maxMessageBytes`. */
const overUdp = { maxEntryBytes: 2 ** 14, maxDigestBytes: 512 }

/**
 * Calls `use` with a node that observes the cluster and already knows its members. Stops the node afterwards.
 *
 * Throws an error with the most helpful reason if the cluster is not found.
 */
export const observe = async (
  flags: ClusterFlags & { readonly why?: string },
  signal: AbortSignal,
  use: (gossip: Gossip, source: Source) => Promise<void> | void,
): Promise<void> => {
  const { seeds, ...options } = nodeOptions(flags)
  if (seeds.length === 0) throw new UsageError('--seed HOST:PORT is missing: a node of the cluster')
  const source = new Source(transportOf(flags), flags.why)
  // Nobody connects to an observer. Only the replies over UDP need an address that other machines reach.
  const byTransport: Partial<GossipOptions> =
    flags.udp === true
      ? { limits: { ...anyState, ...overUdp }, host: '0.0.0.0' }
      : { limits: { ...anyState, ...overTcp } }
  const gossip = createGossip(
    { ...options, ...byTransport, seeds, observer: true, advertise: '127.0.0.1' },
    { transport: source.transport },
  )
  const problems: Diagnostic[] = []
  const allSeedsFailed$ = gossip.diagnostics$.pipe(
    filter(({ kind }) => kind in advice),
    scan((_, problem) => problems.push(problem), 0),
    // A DNS name may stand for other nodes, which the next rounds try.
    filter((count) => count >= seeds.length && seeds.every((seed) => /^(\[|[\d.]+:)/.test(seed))),
  )
  const silence$ = source.replies$.pipe(
    startWith(undefined),
    switchMap(() => timer(replyTimeoutMs)),
  )
  try {
    const joined = gossip.start().then(() => gossip.joined())
    await firstValueFrom(merge(joined, allSeedsFailed$, silence$, whenAborted(signal)), { defaultValue: undefined })
    if (signal.aborted) return
    if (gossip.status.kind !== 'joined') {
      throw new Error(`found no node of cluster "${options.cluster}" at ${seeds.join(', ')}: ${reasonOf(problems)}`)
    }
    await use(gossip, source)
  } finally {
    await gossip.stop()
  }
}

/** What to check after each kind of problem, the most telling one first. */
const advice = {
  'refused-by-peer': 'check --cluster and --key',
  'other-key': 'check --key',
  'refused-message': 'another program listens there',
  unreachable: 'check the address, and whether the nodes need --udp',
} satisfies Partial<Record<Diagnostic['kind'], string>>

const reasonOf = (problems: readonly Diagnostic[]): string => {
  for (const [kind, check] of Object.entries(advice)) {
    const problem = problems.find((candidate) => candidate.kind === kind)
    // A diagnostic ends with advice about options, which a command does not have.
    if (problem !== undefined) return `${problem.message.replace(/; [^;]*$/, '')}; ${check}`
  }
  return 'nobody answers; check that this is the gossip port, and check --key and --udp (with a key, also the clock)'
}
