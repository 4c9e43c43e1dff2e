import { type Observable, tap } from 'rxjs'
import type { Json } from '../../../src/gossip/index.js'
import type { batchTopic } from '../../../src/features/entities/cluster/rpc-batcher.js'
import type { RequestOf, ResponseOf, Topic } from '../../../src/features/entities/cluster/rpcs.js'
import { TypeMessages } from '../../../src/features/entities/cluster/type-messages.js'

/** A request with one of its responses. For an RPC, these are its parts of the batch and of the answers. */
export interface Exchange {
  readonly request: Json
  readonly response: Json
}

type Send = (peer: string, topic: Topic, request: never, timeoutMs: number) => Observable<unknown>

const fixed = (key: string, value: unknown): unknown => {
  if (key === 'number') return 1_700_000_000_000_000
  if (key === 'storeId') return 'the id of the store'
  if (typeof value !== 'string') return value
  return value
    .replace(/^[\da-f]+ (?=\w:7000$)/, '9f2c41d07be3 ')
    .replace(/[\da-f]{16}-\d+/, '5be1a2c4d6f80319-1')
    .replace(/(?<="doneUpTo":)\d+/, '1700000000000000')
}

/** The JSON of a value, with fixed values in the place of random ids and of times. */
export const exampleOf = (value: unknown): Json => JSON.parse(JSON.stringify(value, fixed)) as Json

/** Records what the entities of all nodes send, until Jest restores its spies. Each kind of RPC counts as a topic. */
export class EntityTraffic {
  readonly byTopic = new Map<string, Exchange[]>()

  constructor() {
    const { prototype } = TypeMessages
    const record = (topic: string, request: unknown, response: unknown): void => this.#record(topic, request, response)
    for (const method of ['request$', 'stream$'] as const) {
      const send = Reflect.get(prototype, method) as Send
      const spy: Send = function (this: TypeMessages, peer, topic, request, timeoutMs) {
        return send
          .call(this, peer, topic, request, timeoutMs)
          .pipe(tap((response) => record(topic.name, request, response)))
      }
      jest.spyOn(prototype, method).mockImplementation(spy as never)
    }
  }

  #record(topic: string, request: unknown, response: unknown): void {
    const exchanges = this.byTopic.get(topic) ?? []
    exchanges.push({ request: exampleOf(request), response: exampleOf(response) })
    this.byTopic.set(topic, exchanges)
    if (topic !== 'rpcs') return
    const { kind, requests } = request as RequestOf<typeof batchTopic>
    requests.forEach((one, i) => this.#record(kind, one, (response as ResponseOf<typeof batchTopic>)[i] ?? null))
  }
}
