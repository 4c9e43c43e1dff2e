import { readFileSync } from 'node:fs'
import { parseArgs, type ParseArgsConfig } from 'node:util'
import { nssocketTransport, type Transport, udpTransport } from '../../index.js'
import { UsageError } from '../simulate/usage-error.js'

type Flags = NonNullable<ParseArgsConfig['options']>

/** The flags of every command that talks to a cluster. */
export const clusterFlags = {
  cluster: { type: 'string', short: 'c' },
  seed: { type: 'string', short: 's', multiple: true },
  key: { type: 'string', short: 'k' },
  udp: { type: 'boolean', default: false },
  json: { type: 'boolean', default: false },
  help: { type: 'boolean', short: 'h', default: false },
} as const satisfies Flags

export const clusterFlagsHelp = `  -c, --cluster NAME     name of the cluster (required)
  -s, --seed HOST:PORT   a node of the cluster (repeat it for several)
  -k, --key FILE         file with the cluster's key (default: $GOSSIP_KEY)
      --udp              the nodes use udpTransport()
      --json             print JSON
  -h, --help             print this help`

/** Reads flags and arguments. Throws a `UsageError` that names the flag. */
export const readFlags = <F extends Flags>(argv: readonly string[], options: F, mostArguments: number) => {
  try {
    const parsed = parseArgs({ args: [...argv], options, allowPositionals: mostArguments > 0 })
    const extra = parsed.positionals[mostArguments]
    if (extra !== undefined) throw new UsageError(`unexpected argument "${extra}"; see --help`)
    return parsed
  } catch (cause) {
    if (cause instanceof UsageError) throw cause
    const [sentence = ''] = (cause as Error).message.split('. ')
    throw new UsageError(`${sentence.charAt(0).toLowerCase()}${sentence.slice(1)}; see --help`, { cause })
  }
}

/** What the flags say about the cluster. */
export interface ClusterFlags {
  readonly cluster?: string | undefined
  readonly seed?: readonly string[] | undefined
  readonly key?: string | undefined
  readonly udp?: boolean | undefined
}

/** The options of a node that finds this cluster. */
export const nodeOptions = ({ cluster, seed = [], key }: ClusterFlags) => {
  if (cluster === undefined) throw new UsageError('--cluster NAME is missing: the name that all nodes share')
  const secret = readSecret('--key', key, 'GOSSIP_KEY')
  return {
    cluster,
    seeds: seed.flatMap((seeds) => seeds.split(',')),
    encryptionKeys: secret === undefined ? undefined : [secret],
  }
}

/** The transport that the nodes of this cluster use. */
export const transportOf = ({ udp }: ClusterFlags): Transport => (udp === true ? udpTransport() : nssocketTransport())

/** A secret comes from a file or an environment variable: all users of a machine can read a command line. */
export const readSecret = (flag: string, file: string | undefined, variable: string): string | undefined => {
  if (file === undefined) return process.env[variable] || undefined
  try {
    return readFileSync(file, 'utf8').trim()
  } catch (cause) {
    throw new Error(`${flag}: cannot read that file (${(cause as NodeJS.ErrnoException).code ?? 'unknown'})`, { cause })
  }
}
