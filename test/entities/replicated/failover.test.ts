import { done, refused } from '../../../src/entities/cluster/rpcs.js'
import { rankBranches } from '../../../src/entities/replicated/failover/branch-ranking.js'
import { placeShards$ } from '../../../src/entities/replicated/failover/place-shards.js'
import { preconnect$, whenConnected$ } from '../../../src/entities/replicated/failover/preconnect.js'
import { PreparePhase } from '../../../src/entities/replicated/failover/prepare-phase.js'
import type { Vote } from '../../../src/entities/replicated/rpcs.js'
import { QuorumTimeout } from '../../../src/entities/replicated/shards/quorum-timeout.js'
import { ShardReplica } from '../../../src/entities/replicated/shards/shard-replica.js'
import type { Shard } from '../../../src/entities/replicated/shards/shard.js'
import { a, b, c, d, e, ShardNetwork, valuesOf } from './shard-network.js'

const configOf = (epoch: number, replicaSet: string[], ...formerReplicaSets: string[][]) => ({
  shard: 0,
  epoch,
  replicaSet,
  formerReplicaSets,
})
const headOf = (process: string, branch: number, epoch: number, version = 0) => ({
  process,
  branch,
  epoch,
  version,
  isEmpty: false,
})

const hostOf = (shard: Shard) => ({ shards: [shard], changed$: shard.changed$ })

describe('the prepare phase', () => {
  const phaseWith = (votes: Record<string, Vote>, input = {}): PreparePhase => {
    const phase = new PreparePhase({
      replicaSet: [a, b],
      live: [a, b, c, d],
      mustAskAll: false,
      knownVoters: [],
      ...input,
    })
    for (const [process, vote] of Object.entries(votes)) {
      phase.noteAsked(process)
      phase.noteAnswer(process, { kind: 'done', response: { kind: 'promised', vote } })
    }
    return phase
  }

  test.each<[string, Vote, string[]]>([
    ['two of three voters', { config: configOf(1, [a, b, c]) }, []],
    ['one of three voters', { config: configOf(1, [a, c, d]) }, ['c', 'd']],
    ['one of two voters', { config: configOf(1, [a, c]) }, ['c']],
    ['a quorum of only the new replica set', { config: configOf(1, [a, b], [a, c, d]) }, ['c', 'd']],
    ['no configuration', { mayKnowMore: ['b', 'e'] }, ['e']],
  ])('knows which promises are missing with %s', (_, vote, needed) => {
    expect(phaseWith({ [a]: vote, [b]: {} }).needed).toEqual(needed)
  })

  test('takes another process under the name of a voter for a restart only if that voter was known before', () => {
    const votes = { [a]: { config: configOf(1, [a, b]) }, '2 b': {} }
    expect([phaseWith(votes).needed, phaseWith(votes, { knownVoters: [b] }).needed]).toEqual([['b'], []])
    expect(
      phaseWith({ ...votes, [a]: { config: configOf(1, [a, b, c]) } }, { knownVoters: [b, c] })
        .lacksOnlyRestartedVoters,
    ).toBe(false)
  })

  test('selects the newest configuration, and the newest replica of each branch', () => {
    const phase = phaseWith({
      [a]: { config: configOf(1, [a]), head: headOf(a, 7, 1, 9) },
      [b]: { config: configOf(2, [b], [a]), head: headOf(b, 7, 2, 1) },
      [c]: { config: configOf(2, [b]), head: headOf(c, 7, 2, 2) },
      [d]: { head: headOf(d, 8, 1) },
    })
    expect([phase.config, phase.heads.map(({ process }) => process)]).toEqual([configOf(2, [b]), [c, d]])
  })

  test.each<[string, Vote, object, string[]]>([
    ['the old owner, although it has a quorum', { config: configOf(1, [d, a, b]) }, {}, [d]],
    ['the other voters if it lacks a quorum', { config: configOf(1, [a, e, c]) }, {}, [c]],
    ['all if that does not help', { config: configOf(1, [a, e]) }, {}, [c, d]],
    ['all if it finds no configuration', {}, {}, [c, d]],
    ['all if it finds two branches', { config: configOf(1, [a]), head: headOf(a, 8, 1) }, {}, [c, d]],
    ['all after a fork', { config: { ...configOf(1, [a]), bypassed: ['e'] } }, {}, [c, d]],
    ['all if it must', { config: configOf(1, [a]) }, { mustAskAll: true }, [c, d]],
  ])('asks %s', (_, vote, input, processes) => {
    expect(phaseWith({ [a]: vote, [b]: { head: headOf(b, 7, 1) } }, input).nextAction()).toEqual({
      kind: 'ask',
      processes,
    })
  })

  test.each<[string, Record<string, Vote>, string]>([
    ['a former voter', { [a]: { config: configOf(1, [a], [a, b, c]) }, [c]: {} }, c],
    ['a new voter', { [a]: { config: configOf(1, [a]) }, [b]: {} }, b],
    ['a process that proves a restart', { [a]: { config: configOf(1, [a, c]) }, '2 c': {} }, '2 c'],
    ['a process with a replica', { [a]: { config: configOf(1, [a]) }, [d]: { head: headOf(d, 8, 1) } }, d],
    ['any process if it lacks a quorum', { [a]: { config: configOf(1, [a, e]) }, [d]: {} }, d],
    ['any process if the shard is new', { [a]: {}, [d]: {} }, d],
  ])('relies on %s', (_, votes, process) => {
    expect(phaseWith(votes, { knownVoters: [c] }).reliesOn(process)).toBe(true)
  })

  test('waits for an open request, and ends when it is preempted', () => {
    const phase = phaseWith({ [a]: {} })
    phase.noteAsked(b)
    expect(phase.nextAction()).toEqual({ kind: 'ask', processes: [] })
    for (const epoch of [9, 5]) phase.noteAnswer(b, { kind: 'done', response: { kind: 'preempted', epoch } })
    expect([phase.nextAction(), phase.rivalEpoch]).toEqual([{ kind: 'end' }, 9])
  })
})

describe('a failover', () => {
  test('prepares, installs, accepts and learns, and keeps the branch', () => {
    const network = ShardNetwork.serving()
    const { branch } = network.shard(a).head!
    expect(network.failOver([d, e])).toBe(true)
    expect(network.sent.join()).toBe(
      'prepare a,prepare b,prepare e,install e,accept a,accept b,learn a,learn b,learn c,learn e',
    )
    expect([a, b, d, e].map((process) => network.stateOn(process))).toEqual([null, null, '1', '1'])
    expect([network.shard(d).head!.branch, network.shard(d).replicaSets, network.reports]).toEqual([
      branch,
      [[d, e]],
      '',
    ])
  })

  test.each(['install', 'accept'])('does not serve before %s has succeeded', (rpc) => {
    const network = ShardNetwork.serving()
    network.delays = rpc
    network.failOver([d, e])
    network.view.live = [d]
    network.deliver()
    const { owner, config, isNeeded } = network.shard(d)
    expect([owner, isNeeded, network.stateOn(a)]).toEqual([undefined, true, '1'])
    expect(config?.formerReplicaSets).toEqual(rpc === 'install' ? [] : [[a, b, c]])
  })

  test('serves although a process that is not a voter ends after its promise', () => {
    const network = ShardNetwork.serving()
    network.shard(d).mustAskAll = true
    network.delays = 'accept'
    network.failOver([d, b])
    network.view.live = [a, b, c, d]
    network.deliver()
    expect(network.sent).toContain('accept e')
    expect(network.add(d, '2')).toMatchObject([{ kind: 'done' }])
    expect([network.stateOn(b), network.shard(a).isNeeded, network.shard(c).isNeeded]).toEqual(['12', false, false])
  })

  test('installs nothing without the promise of the new backup', () => {
    const network = ShardNetwork.serving()
    network.view.live = [a, b, c]
    expect([network.failOver([a, d]), network.sent]).toEqual([false, ['prepare b']])
  })

  test('retries above the epoch that has preempted it', () => {
    const network = ShardNetwork.serving()
    network.shard(a).prepare({ shard: 0, epoch: 2 ** 50, replicaSet: [] })
    expect([network.failOver([b, c], 20), network.shard(b).config!.epoch]).toEqual([true, 2 ** 50 + 1])
  })

  test('without a quorum waits for the timeout, and then begins a branch and reports it', () => {
    const network = ShardNetwork.serving({ quorumTimeoutMs: 12_000 })
    const { branch } = network.shard(a).head!
    network.view.live = [a, d]
    network.view.missing = ['b', 'c']
    expect(network.failOver([a, d], 11_999)).toBe(false)
    network.cluster.advanceBy(1001)
    expect(network.reports).toMatch(/^entities-waiting.*\nentities-lost.*do not answer: b, c$/)
    expect(network.shard(d).head!.branch).not.toBe(branch)
    expect(network.shard(d).isBlocked).toBe(false)
  })

  test('on the smaller side begins a branch only while a caller waits', () => {
    const network = ShardNetwork.serving()
    Object.assign(network.view, { live: [a], isMinority: true })
    network.shard(a).wantedOwner$().subscribe().unsubscribe()
    expect(network.failOver([a], 5000)).toBe(false)
    const owners = valuesOf(network.shard(a).wantedOwner$())
    network.cluster.advanceBy(1000)
    expect(owners.map(Boolean)).toEqual([false, true])
  })

  test.each([
    [['b', 'c'], true],
    [['b'], false],
  ])('of lossy entities skips the timeout if %j have failed: %s', (missing, serves) => {
    const network = ShardNetwork.serving({ prefersAvailability: true })
    Object.assign(network.view, { live: [a], missing, isMinority: true })
    expect(network.failOver([a])).toBe(serves)
  })

  test('without a quorum marks the responses until the bypassed voters are back', () => {
    const network = ShardNetwork.serving({ prefersAvailability: true })
    const isMarked = (): boolean => network.failOver([a]) && JSON.stringify(network.add(a, '')).includes('lacksQuorum')
    Object.assign(network.view, { live: [a], missing: ['b', 'c'] })
    expect([isMarked(), isMarked()]).toEqual([true, true])
    network.view.missing = ['e']
    expect(isMarked()).toBe(false)
  })

  test('does not wait for restarted voters, but for a member to which they may have handed over', () => {
    const network = ShardNetwork.serving()
    Object.assign(network.view, { live: [a, '2 b', '2 c'], awaited: ['d'] })
    network.delays = 'learn'
    expect(network.failOver([a, '2 b'], 100)).toBe(false)
    network.view.awaited = []
    network.cluster.advanceBy(500)
    expect(network.reports).toContain('have restarted: b, c')
    expect(network.shard('2 b').config!.formerReplicaSets).toEqual([[a, b, c]])
  })

  test('continues the wait of an earlier proposer', () => {
    const network = ShardNetwork.serving()
    network.view.live = [a, d]
    network.shard(a).quorumTimeout.adopt({ epoch: network.shard(a).promised, forMs: 3000 })
    expect(network.failOver([d, a])).toBe(true)
  })
})

test('the quorum timeout restarts only for a newer configuration, or after 20 s without a blocked attempt', () => {
  let nowMs = 0
  const timeout = new QuorumTimeout({ now: () => nowMs } as never)
  const blockedAfter = (ms: number, epoch: number): number => {
    nowMs += ms
    return timeout.noteBlocked(epoch)
  }
  expect([
    blockedAfter(0, 2),
    blockedAfter(20_000, 2),
    blockedAfter(5, 1),
    blockedAfter(5, 3),
    blockedAfter(20_001, 3),
  ]).toEqual([0, 20_000, 20_005, 0, 0])
  timeout.adopt({ epoch: 3, forMs: 7 })
  timeout.adopt({ epoch: 2, forMs: 9 })
  expect(timeout.wait).toEqual({ epoch: 3, forMs: 7 })
})

test.each([
  { liveMembers: ['c'], isServing: true },
  { liveMembers: ['a', 'c'], isServing: false },
])('lossy entities wait only 10 s for voters that the node has never seen: %j', ({ liveMembers, isServing }) => {
  const network = ShardNetwork.serving({ prefersAvailability: true, quorumTimeoutMs: 60_000 })
  Object.assign(network.view, { live: [c], liveMembers })
  expect(network.failOver([c], 9000)).toBe(false)
  network.cluster.advanceBy(3000)
  expect(network.shard(c).owner !== undefined).toBe(isServing)
})

describe('the placement', () => {
  test.each<[string, (network: ShardNetwork) => void, string]>([
    ['the replica set changes', (network) => network.place([a, d]), 'prepare b,prepare d'],
    ['the owner resigns', (network) => network.shard(a).resign(), 'prepare b'],
    ['a process returns', ({ view }) => view.returned$.next(), 'prepare b,prepare c,prepare d,prepare e'],
  ])('causes one failover when %s', (_, cause, prepares) => {
    const network = ShardNetwork.serving()
    placeShards$(hostOf(network.shard(a)), network.contextOf(a)).subscribe()
    network.sent = []
    cause(network)
    network.cluster.advanceBy(5000)
    expect([network.sent.filter((rpc) => rpc.startsWith('prepare')).join(), network.shard(a).mustAskAll]).toEqual([
      prepares,
      false,
    ])
  })

  test.each([
    { tookMs: 100, servesMs: 100 },
    { tookMs: 5000, servesMs: 1000 },
  ])('lets an owner serve between two failovers: %j', ({ tookMs, servesMs }) => {
    const network = ShardNetwork.serving()
    network.delays = 'prepare'
    placeShards$(hostOf(network.shard(a)), network.contextOf(a)).subscribe()
    network.place([a, d])
    network.cluster.advanceBy(tookMs)
    network.deliver()
    network.cluster.advanceBy(servesMs - 1)
    expect(network.shard(a).owner?.backup).toBe(b)
    network.cluster.advanceBy(2)
    expect(network.shard(a).owner?.backup).toBe(d)
  })

  test('causes one ping to each new process, but only in a small cluster', () => {
    const network = new ShardNetwork()
    network.view.live = [a, b]
    preconnect$(network.contextOf(a)).subscribe()
    for (const live of [[a, b, c], Array.from({ length: 17 }, (_, i) => `1 host-${i}`)]) {
      network.view.live = live
      network.view.changed$.next()
    }
    expect(network.sent).toEqual(['ping b', 'ping c'])
  })

  test('lets a starting process wait for at most 5 s for the answers to its pings', () => {
    const network = new ShardNetwork()
    const complete = jest.fn()
    network.delays = 'ping'
    whenConnected$(network.contextOf(a)).subscribe({ complete })
    network.cluster.advanceBy(4999)
    expect(complete).not.toHaveBeenCalled()
    network.cluster.advanceBy(1)
    expect(complete).toHaveBeenCalled()
  })

  test('lets only a voter that has missed a failover send catch-up requests, one at a time', () => {
    const network = ShardNetwork.serving()
    network.view.live = [a, c]
    network.failOver([a, c])
    Object.assign(network, { sent: [], delays: 'catchUp' })
    for (const process of [b, c, d])
      placeShards$(hostOf(network.shard(process)), network.contextOf(process)).subscribe()
    network.cluster.advanceBy(20_000)
    network.deliver()
    expect([network.sent, network.shard(b).isNeeded]).toEqual([['catchUp a'], false])
  })
})

describe('a merge', () => {
  /** Lets each side serve in turn and append its owner's name, and then merges all of them. */
  const merged = (sides: string[][], settings = {}): ShardNetwork => {
    const network = ShardNetwork.serving(settings)
    for (const side of sides) {
      network.view.live = side
      network.failOver(side, 4000)
      network.add(side[0]!, side[0]!.at(-1)!)
    }
    network.view.live = sides.flat()
    network.shard(c).mustAskAll = true
    network.failOver([c, a])
    expect(network.reports).toMatch(/entities-conflict.*"x"/)
    expect(network.stateOn(a)).toEqual(network.stateOn(c))
    return network
  }

  test.each([
    { sides: [[a, b], [c]], state: '1a', forks: 0 },
    { sides: [[b, c], [a]], state: '1b', forks: 0 },
    { sides: [[a, b], [c], [a]], state: '1aa', forks: 1 },
    { sides: [[a, b], [a], [c]], state: '1aa', forks: 1 },
    { sides: [[a], [c]], state: 'c', forks: 1 },
    { sides: [[c], [a]], state: '1a', forks: 1 },
  ])('of $sides keeps the side with a quorum, or else the later change', ({ sides, state, forks }) => {
    const network = merged(sides)
    expect([network.stateOn(c), network.shard(c).config!.forks?.length ?? 0]).toEqual([state, forks])
  })

  test('comes before the first command of a caller from the other side', () => {
    const network = ShardNetwork.serving()
    Object.assign(network.view, { live: [c], liveMembers: ['c'] })
    expect(network.failOver([c], 4000)).toBe(true)
    expect([network.add(c, '2'), network.shard(c).owner, network.shard(c).mustAskAll]).toEqual([
      [refused],
      undefined,
      true,
    ])
  })

  test('waits for the replicas that a witness from the other side sees as live', () => {
    const network = ShardNetwork.serving()
    network.view.live = [d]
    network.failOver([d], 4000)
    network.view.live = [a, b, c, d]
    network.unreachable = [a, b]
    expect(network.failOver([d, c], 100)).toBe(false)
    network.view.live = [c, d]
    network.cluster.advanceBy(500)
    expect(network.shard(d).owner).toBeDefined()
  })

  test('lets lossy entities combine both states, under a new stamp', () => {
    const network = merged([[a, b], [c]], { mergeStates: (winner: string, loser: string) => `[${winner},${loser}]` })
    const { entities, branch } = network.shard(c).replica!
    expect(entities.get('x')).toMatchObject({ record: { state: '["1a","c"]' }, branch })
  })

  test('lets lossy entities keep the changes that an isolated owner has answered without its backup', () => {
    const onNoQuorum = jest.fn()
    const mergeStates = (winner: string, loser: string) => `[${winner},${loser}]`
    const network = ShardNetwork.serving({
      waitForBackup: false,
      prefersAvailability: true,
      mergeStates,
      onNoQuorum,
      timeoutMs: 1000,
    })
    network.delays = 'append'
    network.add(a, 'a')
    network.view.live = [b, c]
    network.failOver([b, c], 2000)
    network.add(b, 'b')
    network.view.live = [a, b, c]
    network.failOver([b, a, c])
    expect(network.stateOn(b)).toEqual(['1b', '1a'])
    expect(onNoQuorum).toHaveBeenCalledTimes(1)
  })

  test.each([
    { isReplaced: false, reports: 0 },
    { isReplaced: true, reports: 1 },
  ])('reports a lossy owner with a failed backup only if it was replaced: %j', ({ isReplaced, reports }) => {
    const onNoQuorum = jest.fn()
    const network = ShardNetwork.serving({ waitForBackup: false, prefersAvailability: true, onNoQuorum })
    network.delays = 'append'
    network.add(a, 'a')
    network.view.live = [b, c, d]
    if (isReplaced) network.failOver([b, c, d])
    network.cluster.advanceBy(2000)
    Object.assign(network.view, { live: [a, c, d], missing: ['b'] })
    expect(network.failOver([a, c, d], 1000)).toBe(true)
    expect(onNoQuorum).toHaveBeenCalledTimes(reports)
  })

  test('lets lossy entities keep the changes that a replaced owner has answered just before its return', () => {
    const onNoQuorum = jest.fn()
    const mergeStates = (winner: string, loser: string) => `[${winner},${loser}]`
    const network = ShardNetwork.serving({ waitForBackup: false, prefersAvailability: true, mergeStates, onNoQuorum })
    network.view.live = [b, c]
    network.failOver([b, c], 2000)
    network.add(b, 'b')
    network.view.live = [a, b, c]
    network.add(a, 'a')
    network.failOver([a, b, c], 1000)
    expect(network.stateOn(a)).toEqual(['1b', '1a'])
    expect(onNoQuorum).toHaveBeenCalledTimes(1)
  })

  test('keeps an unacknowledged lossy change if the old backup preempts the failover that has copied it', () => {
    const network = ShardNetwork.serving({ waitForBackup: false, prefersAvailability: true })
    network.view.live = [a, c, d]
    network.add(a, 'a', { id: 'y' })
    network.delays = 'accept'
    network.failOver([a, d, c])
    network.delays = ''
    network.view.live = [b, c]
    network.failOver([b, c])
    network.view.live = [a, b, c, d]
    network.failOver([a, b, c])
    expect(network.stateOn(a, 'y')).toBe('a')
    expect(network.shard(a).hasAnsweredAlone).toBe(false)
  })

  describe('keeps the lossy change that an owner has answered after a failover without it', () => {
    const afterReplacement = (delays = ''): ShardNetwork => {
      const network = ShardNetwork.serving({ waitForBackup: false, prefersAvailability: true })
      network.delays = delays
      network.view.live = [b, c, d]
      network.failOver([b, d])
      network.delays = ''
      network.view.live = [a, b, c, d]
      network.add(a, 'a', { id: 'y' })
      return network
    }

    test('if that failover has not finished', () => {
      const network = afterReplacement('accept')
      network.failOver([a, b, c], 1000)
      expect(network.stateOn(a, 'y')).toBe('a')
    })

    test('if another process runs the next failover', () => {
      const network = afterReplacement()
      network.failOver([d, a, b], 1000)
      expect(network.stateOn(d, 'y')).toBe('a')
    })

    test('if a rival preempts the merge', () => {
      const network = afterReplacement()
      network.delays = 'install'
      network.failOver([a, b, c])
      network.delays = ''
      network.view.live = [b, c, d]
      network.failOver([b, d])
      network.view.live = [a, b, c, d]
      network.failOver([a, b, c])
      expect(network.stateOn(a, 'y')).toBe('a')
    })

    test('if a rival preempts the merge after that owner has dropped its replica', () => {
      const network = afterReplacement()
      network.view.live = [a, b, c, d, e]
      network.shard(e).mustAskAll = true
      network.delays = 'accept'
      network.failOver([e, c])
      network.delays = ''
      network.view.live = [b, d]
      network.failOver([b, d])
      network.view.live = [a, b, c, d, e]
      network.shard(a).accept(network.shard(e).config!)
      expect(network.shard(a).replica).toBeUndefined()
      network.failOver([e, c])
      expect(network.stateOn(e, 'y')).toBe('a')
    })

    test('if the owner only learns the new configuration', () => {
      const network = afterReplacement()
      placeShards$(hostOf(network.shard(a)), network.contextOf(a)).subscribe()
      placeShards$(hostOf(network.shard(b)), network.contextOf(b)).subscribe()
      network.cluster.advanceBy(10_000)
      expect(network.stateOn(b, 'y')).toBe('a')
    })
  })

  test.each([
    { candidates: [c], state: '1a' },
    { candidates: [a, c], state: 'c' },
  ])('ends its wait for a quorum early only if a branch is on a leaving process: %j', ({ candidates, state }) => {
    const network = ShardNetwork.serving({ quorumTimeoutMs: 15_000 })
    network.view.live = [c]
    network.failOver([c], 16_000)
    network.add(c, 'c')
    network.view.live = [a, b]
    network.failOver([a, b])
    network.add(a, 'a')
    Object.assign(network.view, { live: [a, c], candidates })
    network.shard(c).mustAskAll = true
    network.failOver([c], 12_000)
    expect(network.stateOn(c)).toBe(state)
  })

  test.each([
    { lostVoters: [c], forkedBy: d, rank: 1 },
    { lostVoters: [b, c], forkedBy: d, rank: 0 },
    { lostVoters: [b], forkedBy: c, rank: 0 },
  ])('ranks a side without a failover by the voters that still follow it: %j', ({ lostVoters, forkedBy, rank }) => {
    const common = { branch: 7, fromEpoch: 1 }
    const votes = new Map<string, Vote>([
      [a, { config: { ...configOf(5, [a, b, c]), forks: [common] }, lostVoters }],
      [forkedBy, { config: { ...configOf(9, [forkedBy]), forks: [common, { branch: 8, fromEpoch: 5 }] } }],
    ])
    expect(rankBranches([headOf(a, 7, 5), headOf(forkedBy, 8, 9)], votes)).toMatchObject([
      { process: a, rank },
      { rank: 0 },
    ])
  })
})

describe('an owner of lossy entities', () => {
  test.each([
    { replicaSet: [a, b, c], unreachable: [], isReported: false },
    { replicaSet: [a, b, c], unreachable: [c], isReported: true },
    { replicaSet: [a, b], unreachable: [], isReported: true },
  ])('reports a missing quorum if it reaches no other voter: %j', ({ replicaSet, unreachable, isReported }) => {
    const onNoQuorum = jest.fn()
    const network = ShardNetwork.serving({
      waitForBackup: false,
      prefersAvailability: true,
      onNoQuorum,
      timeoutMs: 1000,
    })
    network.failOver(replicaSet)
    network.delays = 'append'
    network.unreachable = unreachable
    network.add(a, 'a')
    network.cluster.advanceBy(1500)
    expect(onNoQuorum).not.toHaveBeenCalled()
    network.cluster.advanceBy(2000)
    expect(onNoQuorum.mock.calls.length > 0).toBe(isReported)
  })

  test.each([
    { delays: '', reports: 0 },
    { delays: 'append', reports: 1 },
  ])('reports its uncommitted answers when it forks: %j', ({ delays, reports }) => {
    const onNoQuorum = jest.fn()
    const network = ShardNetwork.serving({ waitForBackup: false, prefersAvailability: true, onNoQuorum })
    network.delays = delays
    network.add(a, 'a')
    Object.assign(network.view, { live: [a], missing: ['b', 'c'] })
    expect(network.failOver([a], 1000)).toBe(true)
    expect(onNoQuorum).toHaveBeenCalledTimes(reports)
  })
})

describe('a leaving process', () => {
  test('saves its replica on its successors while they wait for a quorum', () => {
    const network = ShardNetwork.serving()
    for (let i = 0; i < 200; i++) network.shard(a).replica!.apply({ written: [{ id: `${i}`, state: '1' }] }, 0)
    network.view.live = [a, d, e]
    network.host(a).evacuate$().subscribe()
    network.failOver([d, e], 1500)
    expect(network.host(a).hasUnsavedEntities).toBe(true)
    network.view.isSelfEnding = true
    network.view.changed$.next()
    network.cluster.advanceBy(1)
    expect([network.host(a).hasUnsavedEntities, network.shard(e).hasSpare, network.host(e).hasHandedOver]).toEqual([
      false,
      true,
      false,
    ])
    network.view.live = [d, e]
    network.cluster.advanceBy(1000)
    expect(network.shard(d).owner).toBeUndefined()
    network.cluster.advanceBy(3000)
    network.add(d, '2')
    expect([network.stateOn(e), network.stateOn(e, '199')]).toEqual(['12', 1])
  })

  test.each([
    { missing: ['a'], state: '1' },
    { missing: [], state: null },
  ])(
    'gives a spare at its first offer, before any failover, only if the other replica is gone: %j',
    ({ missing, state }) => {
      const network = ShardNetwork.serving()
      Object.assign(network.view, { missing, isSelfEnding: true })
      network.place([c, d])
      network.host(b).evacuate$().subscribe()
      network.cluster.advanceBy(1000)
      expect(network.stateOn(d)).toBe(state)
    },
  )

  test('gives a spare if no failover has begun 10 s after its first offer', () => {
    const network = ShardNetwork.serving()
    network.view.isSelfEnding = true
    network.place([a, c, d])
    network.host(b).evacuate$().subscribe()
    network.cluster.advanceBy(10_500)
    expect(network.stateOn(d)).toBeNull()
    network.cluster.advanceBy(1000)
    expect(network.stateOn(d)).toBe('1')
  })

  test('gives a spare to a successor whose prepare phase gets no answer', () => {
    const network = ShardNetwork.serving()
    const needsSpare = (): boolean => network.shard(d).needsSpare(network.shard(a).head!, network.shard(a).config!)
    network.delays = 'prepare'
    network.failOver([d, e], 9999)
    expect(needsSpare()).toBe(false)
    network.cluster.advanceBy(1)
    expect(needsSpare()).toBe(true)
  })

  test('gives a spare only to a blocked successor without a newer replica or another branch, which withdraws its vote', () => {
    const shard = ShardNetwork.serving().shard(b)
    const { branch, epoch } = shard.head!
    const keep = (position: object) =>
      shard.keepSpare(Object.assign(new ShardReplica(), { branch, epoch, version: 2 }, position), shard.config!)
    expect(keep({})).toBe(refused)
    shard.quorumTimeout.noteBlocked(epoch)
    expect([keep({ version: 1 }), keep({ epoch: epoch - 1 }), keep({ branch: -1 }), keep({})]).toEqual([
      refused,
      refused,
      refused,
      done,
    ])
    expect(shard.accept(shard.config!)).toBe(refused)
  })

  test('that is the only voter keeps a spare up to date, and names its shard as shared', () => {
    const network = ShardNetwork.serving()
    network.failOver([a])
    network.place([d])
    network.shard(d).quorumTimeout.noteBlocked(0)
    network.view.isSelfEnding = true
    network.host(a).evacuate$().subscribe()
    network.cluster.advanceBy(1000)
    network.add(a, '2')
    expect([network.stateOn(d), network.host(a).hasUnsavedEntities]).toEqual(['1', true])
    network.cluster.advanceBy(1000)
    expect([network.stateOn(d), network.shard(d).replicaSets, network.host(a).deregistration]).toEqual([
      '12',
      [[a]],
      { sharedShards: [0] },
    ])
  })

  test('stays while it is a voter or a candidate, and names the shards that it has shared', () => {
    const network = ShardNetwork.serving()
    network.view.candidates = [d]
    expect([c, d, e].map((process) => network.host(process).hasHandedOver)).toEqual([false, false, true])
    expect(network.host(c).deregistration).toEqual({ sharedShards: [0] })
  })

  test('that is the last one stays only while a failed process could still take its entities', () => {
    const network = ShardNetwork.serving()
    network.failOver([a])
    const mayEnd = (view: object): boolean => {
      Object.assign(network.view, view)
      return network.host(a).hasHandedOver
    }
    expect([mayEnd({}), mayEnd({ live: [a] }), mayEnd({ missing: ['b'] })]).toEqual([false, true, false])
    expect(network.host(a).deregistration).toEqual({ sharedShards: [] })
  })
})
