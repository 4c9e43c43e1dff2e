import * as t from 'io-ts'
import { isOneLine } from '../../network/wire/codecs/text.js'
import { portsDescription, portsOf } from '../../lib/ports.js'

/** Longest cluster and peer name, in UTF-16 units. */
export const maxNameLength = 255

/** A codec for the values that pass a test. Errors quote its description. */
const where = (description: string, isValid: (input: unknown) => boolean): t.Type<unknown> =>
  new t.Type<unknown>(
    description,
    (input): input is unknown => isValid(input),
    (input, context) => (isValid(input) ? t.success(input) : t.failure(input, context)),
    t.identity,
  )

const numberIn = (min: number, max: number, whole = true): t.Type<unknown> =>
  where(
    `${whole ? 'a whole number' : 'a number'} from ${min} to ${max}`,
    (input) => typeof input === 'number' && input >= min && input <= max && (!whole || Number.isInteger(input)),
  )

const text = (maxLength: number): t.Type<unknown> =>
  where(
    `a text of 1 to ${maxLength} characters without control characters`,
    (input) => typeof input === 'string' && input.length >= 1 && input.length <= maxLength && isOneLine(input),
  )

const hourMs = 3_600_000
const dayMs = 24 * hourMs

/** The valid values of each option. */
export const optionCodecs = {
  cluster: text(maxNameLength),
  port: where(portsDescription, (input) => portsOf(input) !== undefined),
  host: text(253),
  advertise: text(261),
  name: text(maxNameLength),
  seeds: t.readonlyArray(text(261), 'a list of "host:port"'),
  observer: t.boolean,
  roundIntervalMs: numberIn(10, hourMs),
  roundJitterMs: numberIn(0, hourMs),
  fanout: numberIn(1, 64),
  partners: numberIn(0, 64),
  heartbeatIntervalMs: numberIn(10, hourMs),
  evaluationIntervalMs: numberIn(10, hourMs),
  exchangeTimeoutMs: numberIn(10, hourMs),
  seedBackoffCapMs: numberIn(10, hourMs),
  goodbyeFanout: numberIn(0, 1000),
  rumorDelayMs: numberIn(1, hourMs),
  rumorFanout: numberIn(0, 64),
  rumorRepeats: numberIn(1, 64),
  rumorOverlapMs: numberIn(0, hourMs),
  minWritesPerSecond: numberIn(0.01, 1000, false),
  phiDistribution: t.keyof({ normal: null, exponential: null }, '"normal" or "exponential"'),
  suspectPhi: numberIn(0.1, 100, false),
  probePhi: numberIn(0.01, 100, false),
  probeTimeoutMs: numberIn(1, hourMs),
  probers: numberIn(1, 1_000_000),
  phiWindow: numberIn(1, 10_000),
  phiMinDeviationMs: numberIn(1, hourMs),
  phiAcceptablePauseMs: numberIn(0, hourMs),
  maxIntervalMs: numberIn(10, dayMs),
  failedGraceMs: numberIn(100, 365 * dayMs),
  tombstoneGraceMs: numberIn(100, 365 * dayMs),
  maxMessageBytes: numberIn(1024, 16 * 1024 * 1024),
  maxDigestBytes: numberIn(128, 16 * 1024 * 1024),
  maxDigestPeers: numberIn(16, 1_000_000),
  maxEntryBytes: numberIn(64, 4 * 1024 * 1024),
  maxKeyBytes: numberIn(1, 4096),
  maxDepth: numberIn(1, 500),
  maxKeysPerPeer: numberIn(1, 10_000_000),
  maxPeers: numberIn(1, 1_000_000),
  maxStateBytes: numberIn(1024, Number.MAX_SAFE_INTEGER),
  schema: where('an object with a codec or validator for each key, like { load: t.number }', t.UnknownRecord.is),
  keys: t.unknown, // checked by `keysFault`, whose errors never quote the value
  admit: where('a function', (input) => typeof input === 'function'),
} as const

/** Whether there is an option of that name. */
export const isOption = (name: string): boolean => Object.hasOwn(optionCodecs, name)
