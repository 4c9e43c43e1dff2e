import { concat, EMPTY, filter, finalize, firstValueFrom, Observable, takeUntil, throwError, timeout } from 'rxjs'
import { openChannels } from '../../api/channels.js'
import type { GossipInstance } from '../../api/gossip.js'
import type { Address, AnyValues, Gossip, Json, PeerName } from '../../index.js'
import type { Channels } from '../../network/channels/channel.js'
import { entriesOf, valueAt } from '../../shared-map/entry.js'
import { idKey, spaceOf } from '../../shared-map/holders.js'
import { readerService } from '../../shared-map/readers.js'
import { clusterCommand, type ClusterFlags, observe, type Source } from '../cluster.js'
import { type AddCommand, whenAborted } from '../command.js'

/** How many holders the command tries. */
const maxHolders = 3
/** How long it waits for the next slice of the map. */
const silenceMs = 10_000

export const map: AddCommand = (program, { stdout, signal }) =>
  clusterCommand(program, 'map <name> [key]')
    .summary('print the values of a shared map')
    .description(
      'Prints one value of a shared map, or all its values, as JSON. It also prints values that the schema of the ' +
        'application hides. To change a value, use "set --map" or "delete --map".',
    )
    .option('--json', 'print JSON, which is the default')
    .addHelpText('after', '\nExample:\n  grapevine-rx map flags beta -c orders -s 10.0.0.1:9000')
    .action(async (name: string, key: string | undefined, flags: ClusterFlags) => {
      await observe(flags, signal, async (gossip, source) => {
        const values$ = readMap$(gossip, source, name).pipe(takeUntil(whenAborted(signal)))
        const values = await firstValueFrom(values$, { defaultValue: undefined })
        if (values === undefined) return
        const sorted = [...values].sort(([one], [other]) => (one < other ? -1 : 1))
        const found = key === undefined ? Object.fromEntries(sorted) : values.get(key)
        if (found === undefined) throw new Error(`the shared map "${name}" has no "${key}"`)
        stdout.write(`${JSON.stringify(found, null, 2)}\n`)
      })
    })

/** Prefers the member that has answered the observer, because a tunnel may lead to no other. */
const readMap$ = (gossip: Gossip, source: Source, name: string): Observable<Values> => {
  const space = spaceOf(gossip, name)
  const holders = [...gossip.peers.values()]
    .filter((peer) => peer.status === 'alive' && space.value(peer.name, idKey) !== undefined)
    .map((peer) => (peer.name === source.name ? { ...peer, address: source.address ?? peer.address } : peer))
    .sort((a, b) => Number(b.name === source.name) - Number(a.name === source.name))
  if (holders.length === 0)
    throw new Error(`no live member has a shared map "${name}"; use the name that createSharedMap gets`)
  const refuse = (): never => {
    throw new Error('an observer accepts no channels')
  }
  const options = { service: readerService(name), maxFrameBytes: 2 ** 22, accept: refuse }
  const channels = openChannels(gossip as GossipInstance<AnyValues>, options)
  const failure = new Error(
    `no member has sent the shared map "${name}"; try again, or name a --seed whose map is ready`,
  )
  const attempts = holders.slice(0, maxHolders).map((holder) => readFrom$(channels, holder.name, holder.address))
  return concat(
    ...attempts,
    throwError(() => failure),
  ).pipe(finalize(channels.close))
}

type Values = ReadonlyMap<string, Json>

/** Emits the values of one holder, or completes without them. */
const readFrom$ = (channels: Channels, peer: PeerName, address: Address): Observable<Values> =>
  new Observable<Values | undefined>((subscriber) => {
    const values = new Map<string, Json>()
    const askForSlice = (): void => {
      channel.write(Buffer.alloc(1))
      subscriber.next(undefined)
    }
    const received = (frame: Buffer): void => {
      const slice = entriesOf(JSON.parse(frame.toString()))
      if (slice === undefined) throw new Error('a reader expects entries')
      for (const entry of slice) {
        const value = valueAt(entry, Date.now())
        if (value !== undefined) values.set(entry.key, value)
      }
      if (slice.length > 0) askForSlice()
      else subscriber.next(values)
    }
    const events = { opened: askForSlice, received, drained: () => undefined, closed: () => subscriber.complete() }
    const channel = channels.connect(peer, address, events)
    return () => channel.end()
  }).pipe(
    timeout({ each: silenceMs, with: () => EMPTY }),
    filter((values) => values !== undefined),
  )
