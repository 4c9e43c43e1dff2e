import type { Command } from 'commander'
import { type AddCommand, integerIn, parseAssignment, readSecret, UsageError } from '../command.js'

const timeoutMs = 5000

interface AdminFlags {
  readonly admin: string
  readonly token?: string
}

/** Adds a command that calls the inspector of a node. */
const adminCommand = (program: Command, nameAndArguments: string): Command =>
  program
    .command(nameAndArguments)
    .requiredOption('--admin <url>', "address of the node's inspector (required)")
    .option('--token <file>', 'file with its token (default: $INSPECTOR_TOKEN)')

export const set: AddCommand = (program) =>
  adminCommand(program, 'set <key=value>')
    .summary('let a node publish a value, through its inspector')
    .description('Lets a node publish a value, given as JSON or text.')
    .option('--ttl-ms <ms>', 'let the value expire after this time', integerIn(1, Number.MAX_SAFE_INTEGER))
    .action(async (assignment: string, { ttlMs, ...flags }: AdminFlags & { readonly ttlMs?: number }) => {
      const [key, value] = parseAssignment(assignment)
      const query = ttlMs === undefined ? '' : `?ttlMs=${ttlMs}`
      await call(flags, 'PUT', `values/${encodeURIComponent(key)}${query}`, JSON.stringify(value))
    })

export const leave: AddCommand = (program) =>
  adminCommand(program, 'leave')
    .summary('let a node leave, through its inspector')
    .description('Lets a node leave its cluster. To join again, its process must restart.')
    .action((flags: AdminFlags) => call(flags, 'POST', 'leave', null))

const call = async ({ admin, token }: AdminFlags, method: string, path: string, body: string | null) => {
  if (!/^https?:\/\//.test(admin) || !URL.canParse(admin)) {
    throw new UsageError('--admin needs the URL of an inspector, such as http://10.0.0.1:9100')
  }
  const secret = readSecret('--token', token, 'INSPECTOR_TOKEN')
  if (secret === undefined) throw new UsageError('the token is missing: pass --token <file>, or set INSPECTOR_TOKEN')
  if (!/^[!-~]+$/.test(secret)) throw new UsageError('the token must be one line of ASCII characters without spaces')
  const response = await fetch(`${admin.replace(/\/$/, '')}/${path}`, {
    method,
    body,
    headers: { authorization: `Bearer ${secret}` },
    redirect: 'manual',
    signal: AbortSignal.timeout(timeoutMs),
  }).catch((error: unknown) => {
    const { name, cause } = error as Error & { cause?: NodeJS.ErrnoException }
    throw new Error(`no inspector answers at ${admin} (${cause?.code ?? name})`)
  })
  if (response.status === 204) return
  const answer = (await response.json().catch(() => null)) as { error?: unknown } | null
  if (response.status === 401) throw new Error(`${admin} does not accept the token`)
  if (typeof answer?.error !== 'string') throw new Error(`${admin} is no inspector (HTTP status ${response.status})`)
  throw new Error(`${admin} refuses: ${answer.error.replace(/\p{Cc}/gu, ' ')}`)
}
