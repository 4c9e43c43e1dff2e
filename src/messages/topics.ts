import { type Json, type Schema, UnknownKeyError, ValueError, type ValuesOf } from '../index.js'
import { messageOf, show } from '../lib/show.js'
import { anyValue, type ValueCodec, valueCodecOf } from '../api/options/value-codec.js'

/** What the values about a topic must be: one entry as in the schema of a gossip node, or two for requests. */
export type TopicSchema = Schema[string] | { readonly question: Schema[string]; readonly answer: Schema[string] }

/** What the messages about each topic must be. */
export type MessageSchema = { readonly [topic: string]: TopicSchema }

type ValueOf<E extends Schema[string]> = ValuesOf<{ readonly value: E }>['value']

/** The type of a message or question about a topic. */
export type QuestionOf<T extends TopicSchema> = T extends { readonly question: infer Q extends Schema[string] }
  ? ValueOf<Q>
  : T extends Schema[string]
    ? ValueOf<T>
    : never

/** The type of an answer about a topic. */
export type AnswerOf<T extends TopicSchema> = T extends { readonly answer: infer A extends Schema[string] }
  ? ValueOf<A>
  : unknown

type Role = 'question' | 'answer'

/** Checks values by the schema, if there is one. The topics of this package's integrations are exempt. */
export class Topics {
  readonly #codecs: ReadonlyMap<string, Readonly<Record<Role, ValueCodec>>> | undefined

  constructor(schema: MessageSchema | undefined) {
    if (schema === undefined) return
    this.#codecs = new Map(
      Object.entries(schema).map(([topic, entry]) => {
        if (!('question' in entry)) return [topic, { question: valueCodecOf(entry), answer: anyValue }]
        return [topic, { question: valueCodecOf(entry.question), answer: valueCodecOf(entry.answer) }]
      }),
    )
  }

  /** What travels for a value of this node. Throws an `UnknownKeyError` or a `ValueError`. */
  encode(topic: string, value: unknown, role: Role = 'question'): unknown {
    const codec = this.#codec(topic, role)
    try {
      return codec.encode(value)
    } catch (cause) {
      throw new ValueError(`cannot send about ${show(topic)}: ${messageOf(cause)}`, { cause })
    }
  }

  /** A value from a peer. Throws an error that says why it does not fit. */
  decode(topic: string, value: unknown, role: Role = 'question'): unknown {
    return this.#codec(topic, role).decode(value as Json)
  }

  /** Throws an `UnknownKeyError` for a topic that is not in the schema. */
  check(topic: string): void {
    this.#codec(topic, 'question')
  }

  #codec(topic: string, role: Role): ValueCodec {
    if (typeof topic !== 'string') throw new ValueError(`a topic must be a string, not ${show(topic)}`)
    if (this.#codecs === undefined || topic.startsWith('grapevine-rx/')) return anyValue
    const codec = this.#codecs.get(topic)
    if (codec !== undefined) return codec[role]
    const known = [...this.#codecs.keys()].map(show).join(', ')
    throw new UnknownKeyError(
      `the topic ${show(topic)} is not in the schema (it has ${known}); add it there or fix the name`,
    )
  }
}
