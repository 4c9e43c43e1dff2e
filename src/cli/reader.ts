import { concatMap, EMPTY, filter, from, map, Observable, take, takeWhile, timeout } from 'rxjs'
import { openChannels } from '../api/channels.js'
import type { GossipInstance } from '../api/gossip.js'
import { NodeFigures, figuresService } from '../api/traffic.js'
import type { AnyValues, Gossip, Json, Peer } from '../index.js'
import type { Channels } from '../network/channels/channel.js'
import { entriesOf, valueAt } from '../shared-map/store.js'
import { idKey, spaceOf } from '../shared-map/holders.js'
import { readerService } from '../shared-map/exchange.js'
import type { Source } from './cluster.js'

/** How many holders of a shared map are tried. */
const maxHolders = 3
/** How long a member may take for its next answer. */
const silenceMs = 10_000

/** Asks single members over channels for what gossip does not carry. No member can connect to an observer, so it cannot use messages. */
export class Reader {
  /** They close with the observer. */
  readonly #services = new Map<string, Channels>()

  constructor(
    private readonly gossip: Gossip,
    private readonly source: Pick<Source, 'name' | 'address'>,
  ) {}

  /** Emits the figures of a member, or completes without them. */
  figures$(member: Peer): Observable<NodeFigures> {
    return this.#answers$(figuresService, member).pipe(take(1), filter(NodeFigures.is))
  }

  /** The member that has answered the observer comes first, because a tunnel may lead to no other. */
  holdersOf(mapName: string): Peer[] {
    const space = spaceOf(this.gossip, mapName)
    return [...this.gossip.peers.values()]
      .filter(({ name, status }) => status === 'alive' && space.value(name, idKey) !== undefined)
      .sort((a, b) => Number(b.name === this.source.name) - Number(a.name === this.source.name))
  }

  /** Emits the values of a shared map, or completes without them if no holder sends them all. */
  map$(name: string): Observable<ReadonlyMap<string, Json>> {
    const readFrom$ = (holder: Peer): Observable<ReadonlyMap<string, Json>> => {
      const values = new Map<string, Json>()
      return this.#answers$(readerService(name), holder).pipe(
        map(entriesOf),
        takeWhile((slice) => slice !== undefined),
        concatMap((slice) => {
          for (const entry of slice) {
            const value = valueAt(entry, Date.now())
            if (value !== undefined) values.set(entry.key, value)
          }
          return slice.length === 0 ? [values] : []
        }),
      )
    }
    return from(this.holdersOf(name).slice(0, maxHolders)).pipe(concatMap(readFrom$), take(1))
  }

  /** Asks a member again after each answer. Completes when the member ends the channel, or is silent. */
  #answers$(service: string, { name, address }: Peer): Observable<unknown> {
    const { gossip, source } = this
    const refuse = (): never => {
      throw new Error('an observer accepts no channels')
    }
    const channels =
      this.#services.get(service) ??
      openChannels(gossip as unknown as GossipInstance<AnyValues>, { service, maxFrameBytes: 2 ** 22, accept: refuse })
    this.#services.set(service, channels)
    return new Observable((subscriber) => {
      const ask = (): void => void channel.write(Buffer.alloc(1))
      const received = (frame: Buffer): void => {
        subscriber.next(JSON.parse(frame.toString()))
        ask()
      }
      const events = { opened: ask, received, drained: () => undefined, closed: () => subscriber.complete() }
      const channel = channels.connect(name, (name === source.name && source.address) || address, events)
      return () => channel.end()
    }).pipe(timeout({ each: silenceMs, with: () => EMPTY }))
  }
}
