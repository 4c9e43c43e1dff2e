import { Format, versionOf } from '../../lib/format.js'
import { isCount, isEndpointId } from './envelope.js'

/** Covers the listing, the keys of topics, the frames and the envelopes. */
export const messagesFormat = new Format('messages', 1)

/** The gossip key of the listing. */
export const endpointKey = 'endpoint'

export const topicKey = (topic: string): string => `answers/${topic}`

/** What an endpoint publishes through gossip. All but `broadcasts` mean the same in every version. */
export type EndpointRegistration = {
  readonly format: unknown
  readonly endpointId: string
  /** The number of its broadcasts. It is `null` from the first one until the node drains or closes, to spare the gossip. */
  readonly broadcasts: number | null
  readonly isClosed: boolean
  /** Set by the reader if it does not understand the messages of this endpoint. */
  readonly isUnreadable?: true
}

/** Returns `undefined` only if the peer has published nothing. */
export const readEndpointRegistration = (json: unknown): EndpointRegistration | undefined => {
  if (json === undefined) return undefined
  const { endpointId, broadcasts, isClosed } = Object(json) as Partial<EndpointRegistration>
  const format = versionOf(json)
  const isValid = isEndpointId(endpointId) && (broadcasts === null || isCount(broadcasts))
  if (format === messagesFormat.version && isValid) return json as EndpointRegistration
  return {
    format,
    endpointId: isEndpointId(endpointId) ? endpointId : 'unreadable',
    broadcasts: null,
    isClosed: isClosed === true,
    isUnreadable: true,
  }
}

export const isSameRegistration = (a: EndpointRegistration | undefined, b: EndpointRegistration | undefined): boolean =>
  a?.endpointId === b?.endpointId && a?.broadcasts === b?.broadcasts && a?.isClosed === b?.isClosed
