import { ConfigError } from '../index.js'
import { portsDescription, portsOf } from '../lib/ports.js'
import { show } from '../lib/show.js'
import { type MessageSchema, Topics } from './topics.js'

/** How a node receives and sends messages. The host, keys, certificates and `admit` are those of the gossip node. */
export interface MessagesOptions {
  /** Port to listen on, or a range like `'9100-9115'`, of which the first free port is taken. Default 0, which takes any free port. */
  readonly port?: number | string | undefined
  /** What the messages about each topic must be: io-ts codecs or Standard Schema validators. Both sides check every value. */
  readonly schema?: MessageSchema | undefined
  /** The limit for one encoded message. Use the same on all nodes. Default 8 MiB. */
  readonly maxMessageBytes?: number | undefined
  /** While a peer has not confirmed this many bytes, further messages to it are lost. Default 8 MiB. */
  readonly maxQueuedBytes?: number | undefined
}

interface Settings {
  readonly ports: readonly number[]
  readonly topics: Topics
  readonly maxMessageBytes: number
  readonly maxQueuedBytes: number
}

const defaultBytes = 8 * 1024 * 1024
const minBytes = 4096

/** Fills in the defaults. Throws a `ConfigError` that names the option. */
export const readOptions = (options: MessagesOptions): Settings => {
  const { port = 0, schema, maxMessageBytes = defaultBytes, maxQueuedBytes = defaultBytes, ...others } = options
  const [unknown] = Object.keys(others)
  if (unknown !== undefined) throw new ConfigError(`createMessages has no option "${unknown}"`)
  const ports = portsOf(port)
  if (ports === undefined) throw new ConfigError(`option "port" must be ${portsDescription}, not ${show(port)}`)
  for (const [name, bytes] of Object.entries({ maxMessageBytes, maxQueuedBytes })) {
    if (Number.isSafeInteger(bytes) && bytes >= minBytes) continue
    throw new ConfigError(`option "${name}" must be a whole number of at least ${minBytes}, not ${show(bytes)}`)
  }
  return { ports, topics: new Topics(schema), maxMessageBytes, maxQueuedBytes }
}
