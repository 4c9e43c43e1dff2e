import type { Command } from 'commander'
import { filter, firstValueFrom, merge, type Observable, of, startWith, switchMap, takeUntil, tap, timer } from 'rxjs'
import type { Diagnostic } from '../../gossip/index.js'
import { splitSeeds } from '../../gossip/node/options/addresses.js'
import { collect, type CliEnvironment, readSecret, UsageError, whenAborted } from './command.js'
import { Observer } from './observer.js'

export interface ClusterFlags {
  readonly cluster: string
  readonly seed?: readonly string[]
  readonly key?: string
  readonly json?: boolean
}

/** Adds a command with the flags for connecting to a cluster. */
export const clusterCommand = (program: Command, nameAndArguments: string): Command =>
  program
    .command(nameAndArguments)
    .requiredOption('-c, --cluster <name>', 'cluster name (required)')
    .option(
      '-s, --seed <host:port>',
      'node to connect to (repeatable); also accepts a port range such as host:7820-7835, or srv:NAME',
      collect,
    )
    .option('-k, --key <file>', "file with the cluster's keys, one per line (default: $GOSSIP_KEY)")

/** Converts the flags to `createGossip` options, reading the key file if given. */
export const nodeOptions = ({ cluster, seed = [], key }: ClusterFlags) => {
  const secret = readSecret('--key', key, 'GOSSIP_KEY')
  return {
    cluster,
    seeds: seed.flatMap(splitSeeds),
    encryptionKeys: secret?.split(/\s*[,;]\s*|\s+/),
  }
}

/** How long a command waits for a reply. An exchange takes a few milliseconds; a lost message costs a second. */
export const replyTimeoutMs = 3500

const silencesOf$ = (events$: Observable<unknown>): Observable<unknown> =>
  events$.pipe(
    startWith(undefined),
    switchMap(() => timer(replyTimeoutMs)),
  )

/**
 * Connects an observer, passes it to `project`, and prints the resulting lines. Stops the observer when the output
 * completes or the signal aborts.
 *
 * If the cluster isn't found, throws an error with the most specific reason.
 */
export const observe = async (
  flags: ClusterFlags & { readonly why?: string },
  { stdout, signal }: CliEnvironment,
  project: (observer: Observer) => string | Observable<string>,
): Promise<void> => {
  const { seeds, ...options } = nodeOptions(flags)
  if (seeds.length === 0)
    throw new UsageError('--seed <host:port> is missing; pass the address of any node in the cluster')
  const observer = new Observer({ ...options, seeds }, flags.why)
  const { gossip } = observer
  gossip.diagnostics$.subscribe() // silence warnings, which garble the output and cite options the CLI lacks
  const problems: Diagnostic[] = []
  // With a list, port range or DNS name, there may be more nodes to try after one fails.
  const isOneAddress = /^(\[[^,]*\]|[\d.]+):\d+$/.test(seeds.join())
  const allSeedsFailed$ = gossip.diagnostics$.pipe(
    filter(({ kind }) => kind in advice),
    tap((problem) => problems.push(problem)),
    filter(({ kind }) => kind === 'seeds' || isOneAddress),
  )
  // Finding a closed port resets the timeout, so that scanning a long port range doesn't time out.
  const silence$ = silencesOf$(merge(observer.replies$, observer.closedPorts$))
  try {
    const joined = gossip.start().then(() => gossip.joined())
    await firstValueFrom(merge(joined, allSeedsFailed$, silence$, whenAborted(signal)), { defaultValue: undefined })
    if (signal.aborted) return
    if (gossip.status !== 'ready') {
      throw new Error(`cannot reach cluster "${options.cluster}" at ${seeds.join(', ')}: ${reasonOf(problems)}`)
    }
    const output$ = project(observer)
    const lines$ = typeof output$ === 'string' ? of(output$) : output$.pipe(takeUntil(whenAborted(signal)))
    await lines$.forEach((line) => void stdout.write(`${line}\n`))
  } finally {
    await gossip.stop()
  }
}

/** Warns when replies stop during a long-running command, so a lost connection isn't mistaken for an idle cluster. */
export const warnOfSilence = ({ gossip, replies$ }: Observer, { stderr }: CliEnvironment): void => {
  const stopped$ = gossip.status$.pipe(filter((status) => status === 'stopped'))
  silencesOf$(replies$)
    .pipe(takeUntil(stopped$))
    .subscribe(() => void stderr.write('no response from the cluster; still trying\n'))
}

/** The advice for each kind of problem. The most specific kind comes first. */
const advice = {
  seeds: 'check that the DNS name is fully qualified and resolves',
  'refused-by-peer': 'check --cluster and --key',
  'other-key': 'check --key',
  'refused-message': 'another program is listening on that port',
  unreachable: 'check the address',
} satisfies Partial<Record<Diagnostic['kind'], string>>

const reasonOf = (problems: readonly Diagnostic[]): string => {
  for (const [kind, check] of Object.entries(advice)) {
    const problem = problems.find((candidate) => candidate.kind === kind)
    // Replace the diagnostic's advice, which refers to options the CLI doesn't have.
    if (problem !== undefined) return `${problem.message.replace(/; [^;]*$/, '')}; ${check}`
  }
  return 'no response; the node may be hung or overloaded, so try another --seed, or check that this is the gossip port'
}
