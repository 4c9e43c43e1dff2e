import * as t from 'io-ts'
import { Format, versionOf } from '../../../gossip/for-features.js'
import { memoizeByIdentity } from '../../../lib/memoize.js'
import { isCount } from '../../common/guards.js'
import { isEndpointId } from './envelope.js'

/** Covers the registration, the keys of topics, the frames and the envelopes. */
export const messagesFormat = new Format('messages', 1)

export const endpointKey = 'endpoint'

export const topicKey = (topic: string): string => `answers/${topic}`

const endpointIdCodec = t.refinement(t.string, isEndpointId)
const registrationCodec = t.type({
  format: t.literal(messagesFormat.version),
  endpointId: endpointIdCodec,
  /** The number of its broadcasts. It is `null` from the first one until the node drains or closes, to spare the gossip. */
  broadcasts: t.union([t.refinement(t.number, isCount), t.null]),
  isClosed: t.boolean,
})

/** What an endpoint publishes through gossip. All but `broadcasts` mean the same in every version. */
export type EndpointRegistration = Readonly<Omit<t.TypeOf<typeof registrationCodec>, 'format'>> & {
  readonly format: unknown
  /** Set by the reader if it does not understand the messages of this endpoint. */
  readonly isUnreadable?: true
}

/** The fields that this release can read in a registration of any version. */
const withEndpointId = t.type({ endpointId: endpointIdCodec })
const closed = t.type({ isClosed: t.literal(true) })

/** Returns `undefined` only if the peer has published nothing. */
export const readEndpointRegistration = memoizeByIdentity((json): EndpointRegistration | undefined => {
  if (json === undefined || registrationCodec.is(json)) return json
  return {
    format: versionOf(json),
    endpointId: withEndpointId.is(json) ? json.endpointId : 'unreadable',
    broadcasts: null,
    isClosed: closed.is(json),
    isUnreadable: true,
  }
})

export const isSameRegistration = (a: EndpointRegistration | undefined, b: EndpointRegistration | undefined): boolean =>
  a?.endpointId === b?.endpointId && a?.broadcasts === b?.broadcasts && a?.isClosed === b?.isClosed
