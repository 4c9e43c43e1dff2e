import * as fc from 'fast-check'
import { Subject } from 'rxjs'
import { type ClusterEvent, History, maxChanges } from '../../../src/integrations/nestjs/history.js'

/** Folds events as an application would, and throws if an update doesn't follow from the one before. */
const fold = (events: readonly ClusterEvent[]) => {
  const values = new Map<string, unknown>()
  const statuses = new Map<string, string>()
  for (const event of events) {
    if (event.kind === 'forgotten') statuses.delete(event.peer)
    else if (!('key' in event)) statuses.set(event.peer, event.kind)
    else {
      const id = `${event.peer}/${event.key}`
      if (event.previous !== values.get(id) || !statuses.has(event.peer)) throw new Error(`${id} is out of order`)
      if (event.kind === 'set') values.set(id, event.value)
      else values.delete(id)
    }
  }
  return { values, statuses }
}

/** Turns random numbers into the events of a cluster in which peers and keys keep coming and going. */
const eventsOf = (choices: Iterator<number>, count: number): ClusterEvent[] => {
  const events: object[] = []
  const pick = (among: number): number => (choices.next().value as number) % among
  const peers = new Map<number, { peer: string; values: Map<string, number> }>()
  while (events.length < count) {
    const slot = pick(3)
    const { peer, values } = peers.get(slot) ?? { peer: `peer-${events.length}`, values: new Map<string, number>() }
    const remove = (key: string): void => {
      events.push({ peer, key, kind: 'deleted', value: undefined, previous: values.get(key) })
      values.delete(key)
    }
    const action = pick(100)
    const key = `key-${pick(5)}`
    if (!peers.has(slot)) {
      events.push({ peer, kind: 'joined' })
      peers.set(slot, { peer, values })
    } else if (action < 2) {
      for (const held of values.keys()) remove(held)
      events.push({ peer, kind: action === 0 ? 'forgotten' : 'restarted' })
      if (action === 0) peers.delete(slot)
    } else if (action < 10) events.push({ peer, kind: ['failed', 'recovered', 'left'][pick(3)] })
    else if (action < 30 && values.has(key)) remove(key)
    else {
      events.push({ peer, key, kind: 'set', value: events.length, previous: values.get(key) })
      values.set(key, events.length - 1)
    }
  }
  return events as ClusterEvent[]
}

const someEvents = (count: number) =>
  fc.iterator(fc.noBias(fc.nat(299)), { minLength: Infinity }).map((choices) => eventsOf(choices, count))

const recording = (isWatched = (_: ClusterEvent) => true) => {
  const history = new History<ClusterEvent>(() => isWatched)
  const source = new Subject<ClusterEvent>()
  history.record(source)
  const played: ClusterEvent[] = []
  return { history, source, played, play: (count: number) => history.play((event) => played.push(event), count) }
}

describe('History', () => {
  it('plays each event once and in order, and does not grow while it plays', async () => {
    const property = fc.property(someEvents(60), fc.nat(60), fc.nat(5), (events, early, slice) => {
      const { history, source, played, play } = recording()
      for (const event of events.slice(0, early)) source.next(event)
      for (const [index, event] of events.slice(early).entries()) {
        if (index % 7 === 0) play(slice)
        source.next(event)
        expect(history.events.length).toBeLessThanOrEqual(early)
      }
      expect(play(Infinity)).toBe(false)
      expect(played).toEqual(events)
    })
    await fc.assert(property)
  })

  it('stays bounded during a long wait, and still leads to the current state', async () => {
    const property = fc.property(someEvents(6 * maxChanges), (events) => {
      const { history, source, played, play } = recording()
      for (const event of events) source.next(event)
      play(Infinity)
      expect(history.isSummarized).toBe(true)
      expect(played.length).toBeLessThan(4 * maxChanges)
      expect(fold(played)).toEqual(fold(events))
    })
    await fc.assert(property, { numRuns: 4 })
  })

  it('summarizes the keys that nobody watches first', async () => {
    const isWatched = (event: ClusterEvent): boolean => 'key' in event && event.key === 'key-0'
    const property = fc.property(someEvents(3 * maxChanges), (events) => {
      const { history, source, played, play } = recording(isWatched)
      for (const event of events) source.next(event)
      play(Infinity)
      expect(history.isSummarized).toBe(false)
      expect(played.length).toBeLessThan(events.length / 2)
      expect(played.filter(isWatched)).toEqual(events.filter(isWatched))
      expect(fold(played)).toEqual(fold(events))
    })
    await fc.assert(property, { numRuns: 2 })
  })

  it('plays nothing once a listener has closed it', () => {
    const { history, source } = recording()
    const joined = { peer: 'a', kind: 'joined' } as ClusterEvent
    for (const event of [joined, joined]) source.next(event)
    const listener = jest.fn(() => history.close())
    history.play(listener, Infinity)
    source.next(joined)
    expect(listener).toHaveBeenCalledTimes(1)
  })
})
