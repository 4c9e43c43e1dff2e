import { clusterFeed, type PresenceFeedOptions } from 'grapevine-rx'
import { createPresence } from 'grapevine-rx/presence'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { BehaviorSubject, type Observable, of, startWith, Subject } from 'rxjs'

type Filters = Partial<Pick<PresenceFeedOptions<object>, 'allow' | 'select'>>

/** Subscribes to a feed, and records everything that it sends and how it ends. */
const read = (feed$: Observable<unknown>) => {
  const client = { text: '', end: 'open' }
  const subscription = feed$.subscribe({
    next: (message) => {
      client.text += JSON.stringify(message)
    },
    error: (error: unknown) => {
      client.end = String(error)
    },
    complete: () => {
      client.end = 'completed'
    },
  })
  return { client, subscription }
}

/** Starts a node on which ada is in a room. Its feeds ask for that room and for the lobby. */
const startGateway = () => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.start('gateway')
  const from = createPresence<object>(gossip)
  const url = '/feed?topic=lobby&topic=room'
  const join = (id: string): void => {
    from.track('room', id, {})
    cluster.advanceBy(1000)
  }
  const connect = (filters: Filters) =>
    read(clusterFeed(gossip, { presence: { from, url, allow: () => true, select: 'all', ...filters } }))
  cluster.runUntilSettled()
  join('ada')
  return { cluster, gossip, join, connect }
}

const guardingRoom = (answers$: Observable<boolean>): Filters => ({ allow: (topic) => topic === 'lobby' || answers$ })

describe('an Observable from "allow"', () => {
  it.each([false, undefined, { isBanned: true }])('ends the feed with a later %p, and refuses the next', (answer) => {
    const { join, connect } = startGateway()
    const answers = new BehaviorSubject(true)
    const { client } = connect(guardingRoom(answers))
    answers.next(answer as boolean)
    join('bob')
    expect(client).toEqual({ text: expect.stringMatching(/^(?!.*bob).*ada/) as string, end: 'completed' })
    const next = connect(guardingRoom(answers)).client
    expect(next).toEqual({ text: expect.stringContaining('"refusedTopics":["room"]') as string, end: 'open' })
    expect(answers.observed).toBe(false)
  })

  it('fails the feed with a later error', () => {
    const { join, connect } = startGateway()
    const answers = new BehaviorSubject(true)
    const { client } = connect(guardingRoom(answers))
    answers.error(new Error('no database'))
    join('bob')
    expect(client).toEqual({ text: expect.not.stringContaining('bob') as string, end: 'Error: no database' })
  })

  it('revokes access if a promise delivered it', async () => {
    const { cluster, connect } = startGateway()
    const answers = new BehaviorSubject(true)
    const { client } = connect({ allow: () => Promise.resolve(answers) })
    await cluster.advanceByAsync(1000)
    answers.next(false)
    expect(client).toEqual({ text: expect.stringContaining('ada') as string, end: 'completed' })
  })

  it('refuses a topic that it revokes while another topic has no answer yet', () => {
    const { connect } = startGateway()
    const lobby = new Subject<boolean>()
    const room = new BehaviorSubject(true)
    const { client } = connect({ allow: (topic) => (topic === 'lobby' ? lobby : room) })
    room.next(false)
    lobby.next(true)
    expect(client).toEqual({ text: expect.not.stringContaining('ada') as string, end: 'open' })
    expect(client.text).toContain('"refusedTopics":["room"]')
  })

  it.each([
    ['true and, immediately, false', new BehaviorSubject(false).pipe(startWith(true))],
    ['false and then true', of(false, true)],
  ])('refuses the topic and keeps the feed open if it emits %s', (_, answers$) => {
    const { client } = startGateway().connect(guardingRoom(answers$))
    expect(client).toEqual({ text: expect.not.stringContaining('ada') as string, end: 'open' })
    expect(client.text).toContain('"refusedTopics":["room"]')
  })

  it('keeps the feed open if it repeats true or completes', () => {
    const { join, connect } = startGateway()
    const answers = new BehaviorSubject(true)
    const { client } = connect(guardingRoom(answers))
    answers.next(true)
    answers.complete()
    join('bob')
    expect(client).toEqual({ text: expect.stringContaining('bob') as string, end: 'open' })
  })

  it('is unsubscribed when the client disconnects', () => {
    const answers = new BehaviorSubject(true)
    const { subscription } = startGateway().connect(guardingRoom(answers))
    expect(answers.observed).toBe(true)
    subscription.unsubscribe()
    expect(answers.observed).toBe(false)
  })
})

describe('a synchronous filter that stops permitting access', () => {
  it('hides later presence entries if it is "select"', () => {
    const { join, connect } = startGateway()
    let isAllowed = true
    const { client } = connect({ select: (meta) => isAllowed && meta })
    isAllowed = false
    join('bob')
    expect(client.text).toMatch(/^(?!.*bob).*ada/)
  })

  it('hides later and pending writes to a map if it is "keys"', () => {
    const { cluster, gossip } = startGateway()
    const from = createSharedMap(gossip, 'letters')
    from.set('ada', 'early')
    cluster.advanceBy(5000)
    let isAllowed = true
    const { client } = read(clusterFeed(gossip, { maps: { letters: { from, keys: () => isAllowed } } }))
    from.set('ada', 'late, but pending')
    isAllowed = false
    from.set('bob', 'late')
    cluster.advanceBy(1000)
    expect(client.text).toMatch(/^(?!.*late).*early/)
  })
})
