import type { Command } from '../command.js'
import { UsageError } from '../simulate/usage-error.js'
import { readFlags, readSecret } from './flags.js'
import { parseAssignment } from './text.js'

const timeoutMs = 5000

const adminFlags = {
  admin: { type: 'string' },
  token: { type: 'string' },
  help: { type: 'boolean', short: 'h', default: false },
} as const

const adminFlagsHelp = `      --admin URL        address of the node's inspector (required)
      --token FILE       file with its token (default: $INSPECTOR_TOKEN)
  -h, --help             print this help`

const setHelp = `Usage: grapevine-rx set KEY=VALUE --admin URL

Lets a node publish a value, given as JSON or text.

      --ttl-ms MS        let the value expire after this time
${adminFlagsHelp}
`

const leaveHelp = `Usage: grapevine-rx leave --admin URL

Lets a node leave its cluster. To join again, its process must restart.

${adminFlagsHelp}
`

export const set: Command = async (argv, { stdout }) => {
  const { values: flags, positionals } = readFlags(argv, { ...adminFlags, 'ttl-ms': { type: 'string' } }, 1)
  if (flags.help) return void stdout.write(setHelp)
  const [key, value] = parseAssignment(positionals[0] ?? '')
  const ttlMs = flags['ttl-ms']
  if (ttlMs !== undefined && !/^[1-9]\d*$/.test(ttlMs)) {
    throw new UsageError(`--ttl-ms must be a whole number above 0, not "${ttlMs}"`)
  }
  const query = ttlMs === undefined ? '' : `?ttlMs=${ttlMs}`
  await call(flags, 'PUT', `values/${encodeURIComponent(key)}${query}`, JSON.stringify(value))
}

export const leave: Command = async (argv, { stdout }) => {
  const { values: flags } = readFlags(argv, adminFlags, 0)
  if (flags.help) return void stdout.write(leaveHelp)
  await call(flags, 'POST', 'leave', null)
}

interface AdminFlags {
  readonly admin?: string | undefined
  readonly token?: string | undefined
}

const call = async ({ admin = '', token }: AdminFlags, method: string, path: string, body: string | null) => {
  if (!/^https?:\/\//.test(admin) || !URL.canParse(admin)) {
    throw new UsageError('--admin needs the URL of an inspector, such as http://10.0.0.1:9100')
  }
  const secret = readSecret('--token', token, 'INSPECTOR_TOKEN')
  if (secret === undefined) throw new UsageError('the token is missing: pass --token FILE, or set INSPECTOR_TOKEN')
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
