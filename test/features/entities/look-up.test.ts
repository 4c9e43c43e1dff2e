import { Refusal } from 'grapevine-rx/entities'
import type { Store } from 'grapevine-rx/storage'
import { memoryStore } from 'grapevine-rx/testing'
import { firstValueFrom, map, NEVER, timer } from 'rxjs'
import { findingsOf } from '../../../src/features/entities/inspection/findings.js'
import { registryOf } from '../../../src/features/entities/inspection/registry.js'
import type { EntityReport } from '../../../src/features/entities/inspection/entity-status.js'
import { nodeMetrics } from '../../../src/integrations/metrics/node-metrics.js'
import { commands, Games } from './games.js'

const reportOf = (games: Games, host: string, id: string): Promise<EntityReport> => {
  const lookUp = registryOf(games.cluster.gossip(host)).openTypes.get('game')!.lookUp
  return games.cluster.settle(firstValueFrom(lookUp.report$(id)))
}

/** The text of each finding by its label. That of a problem begins with `!`. */
const findingsOn = async (games: Games, host: string, id: string): Promise<Record<string, string>> => {
  const findings = findingsOf(await reportOf(games, host, id))
  return Object.fromEntries(findings.map(({ label, text, isProblem }) => [label, isProblem ? `! ${text}` : text]))
}

/** The host of the owner of an entity, and the two others. */
const hostsOf = (games: Games, id: string) => {
  const owner = games.hostOfOwner(id)
  const [one, other] = games.cluster.names.filter((host) => host !== owner) as [string, string]
  return { owner, one, other }
}

describe('the look-up of an entity', () => {
  it('names the process that runs the commands, and hides the state', async () => {
    const games = new Games({})
    for (const id of ['1', '2', '3', '4', '5', '6']) {
      await games.settle(games.latest.dispatch(id, 'note', 'sëcret'))
      const report = await reportOf(games, 'a', id)
      const owner = games.latest.owner(id)
      expect(report).toMatchObject({ owner, queues: [], unresponsive: [] })
      expect(report.contents).toEqual({ stateBytes: 35, state: null, timers: [], events: null })
      expect(findingsOf(report).filter(({ isProblem }) => isProblem)).toEqual([])
    }
  })

  it('shows the state with showStates, and creates no entity', async () => {
    const games = new Games({ showStates: true })
    await games.settle(games.latest.dispatch('17', 'note', 'hello'))
    expect((await reportOf(games, 'a', '17')).contents?.state).toBe('{"log":["hello"],"endsAtMs":null}')
    expect((await findingsOn(games, 'a', '18')).State).toBe('none, so the entity does not exist')
    expect(await games.ids()).toEqual(['17'])
  })

  it('shows the timers, and the events behind a handler that hangs, without their contents', async () => {
    const games = new Games({ onEvent: { news: () => NEVER } })
    await games.settle(games.latest.dispatch('17', 'start', 60_000))
    await games.settle(games.latest.dispatch('17', 'announce', ['secret', 'secret']))
    await games.cluster.advanceByAsync(15_000)
    expect(await findingsOn(games, 'a', '17')).toMatchObject({
      Timers: 'finish in 45 s',
      Events: '! 2; the oldest, news, has waited for its handler for 15 s',
    })
    expect(JSON.stringify(await reportOf(games, 'a', '17'))).not.toContain('secret')
  })

  it('shows the failed attempts of an event, without the error', async () => {
    const news = () => Promise.reject(new Error('secret'))
    const games = new Games({ onEvent: { news }, retry: { firstDelayMs: 60_000 } }, ['a'])
    await games.settle(games.latest.dispatch('17', 'announce', ['hello']))
    await games.cluster.advanceByAsync(1000)
    expect((await findingsOn(games, 'a', '17')).Events).toMatch(/^! 1; the oldest, news, .*; attempt 1 has failed$/)
    expect(JSON.stringify(await reportOf(games, 'a', '17'))).not.toContain('secret')
  })

  it('shows the commands that wait on another process for an owner that hangs [slow]', async () => {
    const games = new Games({})
    await games.settle(games.latest.dispatch('17', 'note', 'first'))
    const { owner, one, other } = hostsOf(games, '17')
    const nameOf = (host: string) => games.cluster.gossip(host).name
    games.cluster.pause(owner)
    for (const line of ['second', 'third']) void games.on(other).dispatch('17', 'note', line)
    await games.cluster.advanceByAsync(1000)
    const report = await reportOf(games, one, '17')
    expect(report.unresponsive).toEqual([nameOf(owner)])
    expect(report.queues).toMatchObject([{ caller: nameOf(other), count: 2, oldest: { name: 'note' } }])
    expect(findingsOf(report).filter(({ isProblem }) => isProblem)).toMatchObject([
      { label: 'Owner', text: expect.stringContaining('which does not answer') as string },
      { label: 'Commands', text: `2 on ${nameOf(other)}; the oldest, note, has waited on ${nameOf(other)} for 1 s` },
      { label: 'No answer' },
    ])
  })

  it('says that no process has the role', async () => {
    const games = new Games({ role: 'worker' })
    expect((await findingsOn(games, 'a', '17')).Owner).toMatch(/^! none, .* "role"/)
  })

  it('ends with the entities, and does not report a member without them as unresponsive [slow]', async () => {
    const games = new Games({})
    await games.settle(games.on('a').close())
    expect(registryOf(games.cluster.gossip('a')).openTypes.size).toBe(0)
    expect((await reportOf(games, 'b', '17')).unresponsive).toEqual([])
  })
})

it('a look-up says how long the store takes, or that it does not answer', async () => {
  const rows = memoryStore()
  let load: Store['load'] = (type, ids) => rows.load(type, ids)
  const games = new Games({ store: { ...rows, load: (type, ids) => load(type, ids) } })
  await games.settle(games.latest.dispatch('17', 'note', 'first'))
  const owner = games.latest.owner('17')!
  expect((await findingsOn(games, 'a', '17')).Store).toBe('has answered a:7000 in 0 ms')
  load = () => timer(1500, games.cluster.time('a')).pipe(map(() => []))
  expect((await findingsOn(games, 'a', '17')).Store).toBe('! has answered a:7000 in 1.5 s')
  load = () => NEVER
  expect(await findingsOn(games, 'a', '17')).toEqual({
    Owner: owner,
    Store: '! fails or is too slow for a:7000; see the diagnostics there',
    Commands: 'none waits',
    State: '! unknown, because its row could not be read',
  })
})

describe('the metrics of commands', () => {
  it('count each call by its result from the start, sum up the times, and outlast a close', async () => {
    const refuse = (): never => {
      throw new Refusal('FULL')
    }
    const games = new Games({ commands: { ...commands, remove: refuse }, timeoutMs: 2000 })
    const { owner, one } = hostsOf(games, '17')
    const caller = games.on(one)
    const { metrics } = nodeMetrics(games.cluster.gossip(one))
    const read = (name: string): Record<string, number> => {
      const points = metrics.find((metric) => metric.name === `grapevine.${name}`)!.read()
      return Object.fromEntries(points.map(({ attributes, value }) => [Object.values(attributes).join(' '), value]))
    }
    const atStart = read('commands')
    await games.settle(caller.dispatch('17', 'note', 'first'))
    await games.settle(caller.dispatch('17', 'remove'))
    await games.settle(caller.dispatch('', 'note', 'first'))
    await games.settle(caller.dispatch('17', 'typed by a client' as 'finish'))
    games.cluster.pause(owner)
    await games.settle(caller.dispatch('17', 'finish'))
    await games.settle(caller.close())
    expect(Object.keys(read('commands'))).toEqual(Object.keys(atStart))
    expect(Object.fromEntries(Object.entries(read('commands')).filter(([, count]) => count > 0))).toEqual({
      'game note OK': 1,
      'game note INVALID_INPUT': 1,
      'game remove REFUSED': 1,
      'game (unknown) NO_HANDLER': 1,
      'game finish OUTCOME_UNKNOWN': 1,
    })
    expect(read('command.duration')['game finish']).toBeCloseTo(2)
  })
})
