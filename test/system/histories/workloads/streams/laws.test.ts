import { BehaviorSubject, Subject } from 'rxjs'
import { VirtualScheduler } from '../../../../../src/tools/testing/virtual-scheduler.js'
import { disagreements, Follower, type Law, laws } from './laws.js'
import { type Change, type Item, type State, stateOf, type Stream } from './source.js'

const item = (id: string, fields: Partial<Item> = {}): Item => ({ id, tags: [], ...fields })

const stateWith = (value: Item | undefined): State => stateOf([['key', value]])

/** A strict source with one key, whose reads and streams can be updated independently. Both start with item `a`. */
class ManualSource {
  readonly time = new VirtualScheduler()
  readonly #states = new BehaviorSubject(stateWith(item('a')))
  readonly #changes = new Subject<Change>()
  readonly broken = new Set<Law>()
  readonly followers: Follower[] = []
  isEnding = false
  #state = this.#states.value

  constructor() {
    this.followStates()
    this.#follow({ name: 'changes$', read: () => this.#state, beginsWith: 'a read', changes$: this.#changes })
  }

  followStates(): void {
    this.#follow({ name: 'states$', read: () => this.#state, states$: this.#states })
  }

  store(value: Item | undefined): void {
    this.#state = stateWith(value)
    for (const follower of this.followers) follower.noteRead()
  }

  emitState(value: Item | undefined): void {
    this.#states.next(stateWith(value))
  }

  emitChange(previous: Item | undefined, value: Item | undefined): void {
    this.#changes.next({ key: 'key', previous, value })
  }

  complete(): void {
    this.#states.complete()
    this.#changes.complete()
  }

  /** Updates the reads and both streams together, as a correct source would. */
  replace(previous: Item | undefined, value: Item | undefined): void {
    this.store(value)
    this.emitState(value)
    this.emitChange(previous, value)
  }

  #follow(stream: Stream): void {
    const follower = new Follower(stream, {
      source: { isReady: () => true, isStrict: () => true },
      time: this.time,
      isEnding: () => this.isEnding,
      violate: (law) => this.broken.add(law),
      onEmission: () => undefined,
    })
    this.followers.push(follower)
    follower.subscribe()
  }
}

const brokenBy = (script: (source: ManualSource) => void): Law[] => {
  const source = new ManualSource()
  script(source)
  for (const follower of source.followers) follower.compare()
  source.time.advanceBy(100)
  return [...source.broken]
}

const a = item('a')
const b = item('b')
const c = item('c')

describe('the stream checker', () => {
  test('accepts streams that lag behind the reads, skip a state, and complete with their source', () => {
    const broken = brokenBy((source) => {
      for (const value of [b, c, undefined]) source.store(value)
      for (const value of [b, undefined]) source.emitState(value)
      source.emitChange(a, b)
      source.emitChange(b, undefined)
      source.isEnding = true
      source.complete()
      for (const follower of source.followers) follower.expectCompletion()
    })
    expect(broken).toEqual([])
  })

  test.each([
    { delayMs: 1, broken: [] },
    { delayMs: 10, broken: [laws.latest, laws.fold] },
  ])(
    'accepts an expiry only if the streams emit it right after reads reflect it (delay: $delayMs ms)',
    ({ delayMs, broken }) => {
      const expire = (source: ManualSource): void => {
        source.store(undefined)
        source.time.schedule(() => source.replace(a, undefined), delayMs)
      }
      expect(brokenBy(expire)).toEqual(broken)
    },
  )
})

test.each<{ fault: string; law: Law; script: (source: ManualSource) => void }>([
  {
    fault: 'a missing change',
    law: laws.fold,
    script: (source) => {
      source.store(b)
      source.emitState(b)
    },
  },
  { fault: 'a wrong previous value', law: laws.previous, script: (source) => source.replace(c, b) },
  {
    fault: 'an older state emitted after a newer one',
    law: laws.order,
    script: (source) => {
      source.replace(a, b)
      for (const value of [a, b]) source.emitState(value)
    },
  },
  {
    fault: 'an initial state that was already stale on subscription',
    law: laws.order,
    script: (source) => {
      source.store(b)
      source.followStates()
      source.replace(a, b)
    },
  },
  {
    fault: 'a state emitted before reads show it',
    law: laws.order,
    script: (source) => {
      source.emitState(b)
      source.replace(a, b)
    },
  },
  {
    fault: 'a missing state',
    law: laws.latest,
    script: (source) => {
      source.store(b)
      source.emitChange(a, b)
    },
  },
  {
    fault: 'a draft in a strict source',
    law: laws.refused,
    script: (source) => source.replace(a, item('b', { isDraft: true })),
  },
  {
    fault: 'an item mutated by a subscriber',
    law: laws.immutable,
    script: (source) => source.store(item('a', { tags: ['changed'] })),
  },
  { fault: 'an early completion', law: laws.completion, script: (source) => source.complete() },
  { fault: 'a missing completion', law: laws.completion, script: (source) => source.followers[0]!.expectCompletion() },
])('the stream checker detects $fault', ({ law, script }) => {
  expect(brokenBy(script)).toEqual([law])
})

test.each([
  { copy: 'an identical copy', isStrict: false, value: 'the draft', count: 0 },
  { copy: 'a strict copy without the draft', isStrict: true, value: 'nothing', count: 0 },
  { copy: 'a non-strict copy without the draft', isStrict: false, value: 'nothing', count: 1 },
  { copy: 'a strict copy with the draft', isStrict: true, value: 'the draft', count: 1 },
  { copy: 'a copy with a different item', isStrict: false, value: 'another', count: 1 },
] as const)('a copy with a draft item has $count disagreement(s) with $copy', ({ isStrict, value, count }) => {
  const values = { 'the draft': item('a', { isDraft: true }), another: b, nothing: undefined }
  const copies = [
    { owner: 'one', isStrict: false, state: stateWith(values['the draft']) },
    { owner: 'other', isStrict, state: stateWith(values[value]) },
  ]
  expect(disagreements(copies)).toHaveLength(count)
})
