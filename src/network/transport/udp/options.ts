import type { Random } from '../../../core/lib/random.js'
import { ConfigError } from '../../../lib/errors.js'
import type { Overrides } from '../../../lib/options.js'
import { systemRandom } from '../../../lib/random.js'
import { lookUp, type Lookup } from '../lookup.js'
import { completeOptions, longestTimerMs } from '../options.js'
import type { Codec } from '../transport.js'

/** The options of the UDP transport. `docs/reference/api.md` lists the defaults. */
export interface UdpTransportOptions {
  /**
   * Bytes that one datagram, and so one message, may have. A longer message is not sent and reported as `oversized`: set the
   * node's `maxMessageBytes` no higher.
   *
   * A datagram longer than the path's MTU (1,500 bytes on most networks, headers included) travels in fragments, and is
   * lost when one of them is. Across routers, or on a network that loses packets, use about 1,400; on loopback and in one
   * data centre up to 60,000 is fine and takes fewer rounds.
   */
  readonly maxDatagramBytes: number
  /**
   * The socket's receive buffer, in bytes; the system may give less. What arrives while it is full is lost: it must hold what
   * comes in while the process is busy. 0 leaves it as the system makes it.
   */
  readonly receiveBufferBytes: number
  /** How long the addresses of a name are cached. A peer whose name gets a new address is unreachable for up to that time. */
  readonly lookupCacheMs: number
  /** The timeout for resolving a name. Messages that wait for it are then lost. */
  readonly lookupTimeoutMs: number
  /** How many messages may wait for a name lookup or for the network. Further ones are lost. */
  readonly maxPendingSends: number
  /**
   * How long a port check waits for a refusal (ICMP port unreachable). The transport makes such a check when a digest gets no quick
   * reply. One round trip is enough. 0 disables the checks; a crash then takes about 5 s to detect.
   */
  readonly refusalWaitMs: number
  /** How long `close` waits for queued messages by default. */
  readonly flushMs: number
  /** Resolves host names. The system's resolver unless given. */
  readonly lookup: Lookup
  /** Picks among a name's addresses. */
  readonly random: Random
}

/** What one IPv4 datagram can carry. */
const longestDatagram = 65_507

/** The defaults of {@link UdpTransportOptions}. */
export const udpDefaults: UdpTransportOptions = {
  maxDatagramBytes: longestDatagram,
  receiveBufferBytes: 1_048_576,
  lookupCacheMs: 1_000,
  lookupTimeoutMs: 3_000,
  maxPendingSends: 1_024,
  refusalWaitMs: 1_000,
  flushMs: 500,
  lookup: lookUp,
  random: systemRandom,
}

const mayBeZero = ['receiveBufferBytes', 'lookupCacheMs', 'refusalWaitMs', 'flushMs']

/** Merges `given` into the defaults. Throws a `ConfigError` for an invalid option. */
export const completeUdpOptions = (given: Overrides<UdpTransportOptions>): UdpTransportOptions =>
  completeOptions('udpTransport', udpDefaults, given, (option) => ({
    min: mayBeZero.includes(option) ? 0 : 1,
    max: option === 'maxDatagramBytes' ? longestDatagram : longestTimerMs,
  }))

/** Throws a `ConfigError` if the node may build messages that no datagram carries. It would lose them again in each round. */
export const refuseTooSmallDatagrams = ({ maxDatagramBytes }: UdpTransportOptions, codec: Codec): void => {
  const maxMessageBytes = codec.packedBytes ?? codec.maxMessageBytes
  if (maxDatagramBytes === longestDatagram || maxMessageBytes <= maxDatagramBytes) return
  throw new ConfigError(
    `datagrams of at most maxDatagramBytes = ${maxDatagramBytes} do not carry messages of maxMessageBytes = ${maxMessageBytes}: ` +
      `set "maxMessageBytes" of every node to ${maxDatagramBytes} ("maxEntryBytes" is at most a quarter of it)`,
  )
}
