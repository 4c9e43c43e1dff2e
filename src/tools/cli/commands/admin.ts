import type { Command } from 'commander'
import type { Json } from '../../../gossip/index.js'
import {
  type AddCommand,
  type CliEnvironment,
  integerIn,
  parseTypedAssignment,
  readSecret,
  UsageError,
} from '../command.js'

/** A node waits up to 10 s for a shared map write to replicate before it responds, so we have to wait longer. */
const timeoutMs = 15_000

interface AdminFlags {
  readonly admin: string
  readonly token?: string
  readonly map?: string
  readonly ttlMs?: number
}

const adminCommand = (program: Command, nameAndArguments: string): Command =>
  program
    .command(nameAndArguments)
    .requiredOption('--admin <url>', "address of the node's inspector (required)")
    .option('--token <file>', 'file containing the inspector token (default: $INSPECTOR_TOKEN)')

const writeCommand = (program: Command, nameAndArguments: string): Command =>
  adminCommand(program, nameAndArguments).option(
    '--map <name>',
    'write to this shared map instead, and wait for the change to replicate',
  )

export const set: AddCommand = (program, environment) =>
  writeCommand(program, 'set <key=value>')
    .summary('set a value on a node or in a shared map, via the inspector')
    .description('Sets a value, given as JSON or text. The node validates it against its schema.')
    .option('--ttl-ms <ms>', 'expire the value after this many milliseconds', integerIn(1, Number.MAX_SAFE_INTEGER))
    .addHelpText('after', '\nExample:\n  grapevine-rx set beta=false --map flags --admin http://10.0.0.1:7840')
    .action((assignment: string, flags: AdminFlags) => {
      const { key, value } = parseTypedAssignment(assignment)
      return write(flags, environment, key, value)
    })

export const remove: AddCommand = (program, environment) =>
  writeCommand(program, 'delete <key>')
    .summary('delete a value from a node or shared map, via the inspector')
    .description('Deletes a value. Succeeds even if the key does not exist.')
    .action((key: string, flags: AdminFlags) => write(flags, environment, key))

const pathOf = ({ map, ttlMs }: AdminFlags, key: string): string => {
  const path = (map === undefined ? ['values', key] : ['maps', map, key]).map(encodeURIComponent).join('/')
  return ttlMs === undefined ? path : `${path}?ttlMs=${ttlMs}`
}

/** Sets a key, or deletes it if no value is given. */
const write = async (flags: AdminFlags, { stdout, stderr }: CliEnvironment, key: string, value?: Json) => {
  const peers = await call(flags, value === undefined ? 'DELETE' : 'PUT', pathOf(flags, key), value)
  if (peers === 0) stderr.write('warning: the write was not replicated, because no live peer has the map\n')
  else if (peers !== undefined) stdout.write(`replicated to ${peers} peer${peers === 1 ? '' : 's'}\n`)
}

export const leave: AddCommand = (program) =>
  adminCommand(program, 'leave')
    .summary('tell a node to leave, via the inspector')
    .description('Tells a node to leave its cluster. To bring it back, restart its process.')
    .action(async (flags: AdminFlags) => {
      await call(flags, 'POST', 'leave')
    })

/**
 * Sends a request to the inspector. For shared map writes, resolves to the number of peers that have the write. Rejects
 * with a user-facing message on failure.
 */
const call = async ({ admin, token }: AdminFlags, method: string, path: string, body?: Json) => {
  if (!/^\s*https?:\/\//i.test(admin) || !URL.canParse(admin)) {
    throw new UsageError('--admin needs the URL of an inspector, such as http://10.0.0.1:7840')
  }
  // `fetch` rejects a URL with credentials, and the errors below would print them.
  const { username, password, origin, pathname } = new URL(admin)
  if (username !== '' || password !== '') {
    throw new UsageError('--admin must not contain credentials; pass --token <file>, or set INSPECTOR_TOKEN')
  }
  const secret = readSecret('--token', token, 'INSPECTOR_TOKEN')
  if (secret === undefined) throw new UsageError('the token is missing: pass --token <file>, or set INSPECTOR_TOKEN')
  if (!/^[!-~]+$/.test(secret)) throw new UsageError('the token must be one line of ASCII characters without spaces')
  const response = await fetch(`${origin}${pathname.replace(/\/$/, '')}/${path}`, {
    method,
    body: body === undefined ? null : JSON.stringify(body),
    headers: { authorization: `Bearer ${secret}` },
    redirect: 'manual',
    signal: AbortSignal.timeout(timeoutMs),
  }).catch((error: unknown) => {
    const { name, cause } = error as Error & { cause?: NodeJS.ErrnoException }
    const mayHaveArrived = name === 'TimeoutError' || cause?.code === 'UND_ERR_SOCKET' || cause?.code === 'ECONNRESET'
    const doubt = mayHaveArrived ? '; the node may have carried out the command' : ''
    throw new Error(`no response from the inspector at ${admin} (${cause?.code ?? name})${doubt}`)
  })
  if (response.status === 204) return undefined
  const answer = (await response.json().catch(() => null)) as { error?: unknown; peers?: unknown } | null
  if (response.ok && typeof answer?.peers === 'number') return answer.peers
  if (response.status === 401) throw new Error(`${admin} rejected the token`)
  if (typeof answer?.error !== 'string')
    throw new Error(`${admin} is not an inspector (HTTP status ${response.status})`)
  throw new Error(`${admin} ${response.status < 500 ? 'rejected the request' : 'reported an error'}: ${answer.error}`)
}
