import { createPresence, type Presence, type PresenceChange, type Tracked } from 'grapevine-rx/presence'
import { filter, take, takeUntil, timer } from 'rxjs'
import { isDisturbed, transitMs } from '../disturbance.js'
import type { History, Process } from '../history.js'
import { seconds } from '../report.js'
import type { Application, Workload } from '../workload.js'

const topic = 'room'

/** The time allowed for gossip to spread a change to every connected node, not counting a few round trips. */
const spreadMs = 3000

/** The time allowed for gossip to detect a killed process. */
const detectionMs = 10_000

interface Meta {
  /** The index into `Room.connections`. */
  readonly connection: number
  readonly revision: number
}

/** A user's connection to a server, corresponding to one `track` call. */
interface Connection {
  readonly user: string
  readonly server: Process
  readonly tracked: Tracked<Meta>
  readonly openedMs: number
  meta: Meta
  closedMs: number
  /**
   * When the grace period after closing ran out, according to the server's own timer. A paused server can't withdraw an
   * entry, so this may be late.
   */
  graceOverMs: number
}

/** A history's users and the servers they connect to. */
interface Room {
  readonly history: History
  readonly graceMs: number
  readonly servers: Map<Process, Presence<Meta>>
  readonly connections: Connection[]
  /** The users who have logged out. */
  readonly gone: Set<string>
}

/** Users log in and out, and reconnect to another server when theirs drains. */
export const presence: Workload = {
  name: 'presence',
  actEveryMs: 1000,
  settleMs: 25_000,
  begin: (history) => {
    const graceMs = history.dice.one([0, 5000])
    const room: Room = { history, graceMs, servers: new Map(), connections: [], gone: new Set() }
    history.note(`graceMs is ${graceMs}`)
    return { start: (process) => start(room, process), check: () => checkLists(room) }
  },
}

const start = (room: Room, server: Process): Application => {
  const { history, graceMs, servers, connections } = room
  const { dice } = history
  const presence = createPresence<Meta>(server.gossip, { graceMs })
  servers.set(server, presence)
  const listed = new Map<string, PresenceChange<Meta>>()
  presence
    .changes$(topic)
    .pipe(takeUntil(server.ended$))
    .subscribe((change) => {
      history.trace(server, `sees ${change.id} ${change.kind} on ${change.peer}`)
      history.count(`entries ${change.kind}`)
      checkOrder(history, server, listed, change)
      checkTruth(room, server, change)
    })
  const open = (): Connection[] => connections.filter((one) => one.server === server && one.closedMs === Infinity)
  server.gossip.status$
    .pipe(
      filter((status) => status === 'draining'),
      take(1),
    )
    .subscribe(() => open().forEach((connection) => void reconnect(room, connection)))
  const act = (): void => {
    if (server.leaveMs < Infinity) return
    const connection = dice.chance(0.5) ? undefined : dice.one([...open(), undefined])
    if (connection === undefined) return connect(room, server, `user-${connections.length}`)
    if (dice.chance(0.3)) {
      connection.meta = { ...connection.meta, revision: connection.meta.revision + 1 }
      return connection.tracked.update(connection.meta)
    }
    room.gone.add(connection.user)
    close(room, connection)
  }
  return { ready: presence.ready(), act }
}

const connect = ({ history, servers, connections }: Room, server: Process, user: string): void => {
  history.trace(server, `tracks ${user}`)
  const meta = { connection: connections.length, revision: 0 }
  // `track` announces the entry synchronously, so record the connection first.
  const connection = { user, server, meta, openedMs: history.nowMs, closedMs: Infinity, graceOverMs: Infinity }
  connections.push(connection as Connection)
  Object.assign(connection, { tracked: servers.get(server)!.track(topic, user, meta) })
}

const close = ({ history, graceMs }: Room, connection: Connection): void => {
  history.trace(connection.server, `untracks ${connection.user}`)
  connection.closedMs = history.nowMs
  connection.tracked.unsubscribe()
  timer(graceMs, connection.server.time).subscribe(() => {
    connection.graceOverMs = history.nowMs
  })
}

const reconnect = async (room: Room, connection: Connection): Promise<void> => {
  const { history } = room
  close(room, connection)
  await history.sleep(history.dice.between(0, 1000))
  const serving = history.running.filter(
    ({ readyMs, leaveMs, time }) => readyMs < Infinity && leaveMs === Infinity && !time.paused,
  )
  history.count('reconnections')
  if (serving.length > 0) connect(room, history.dice.one(serving), connection.user)
}

/**
 * Checks that a change is consistent with the earlier ones. `listed` holds the latest change for each current entry.
 */
const checkOrder = (
  history: History,
  { id }: Process,
  listed: Map<string, PresenceChange<Meta>>,
  change: PresenceChange<Meta>,
): void => {
  const before = listed.get(change.ref)
  listed.delete(change.ref)
  const isAlone = ![...listed.values()].some((other) => other.id === change.id)
  if (change.kind !== 'left') listed.set(change.ref, change)
  const follows =
    change.kind === 'joined'
      ? before === undefined && change.isFirst === isAlone
      : change.kind === 'left'
        ? before?.meta === change.meta && change.isLast === isAlone
        : before?.meta === change.previous && before.meta.revision < change.meta.revision
  if (!follows)
    history.violate(
      'each change follows from the earlier ones',
      `${id}: ${JSON.stringify(change)} after ${JSON.stringify(before)}`,
    )
}

const checkTruth = (
  { history, graceMs, connections, gone }: Room,
  observer: Process,
  change: PresenceChange<Meta>,
): void => {
  const { nowMs } = history
  const { user, server, openedMs, closedMs, graceOverMs } = connections[change.meta.connection]!
  const serverGoneMs = server.endMs + (server.wasKilled ? detectionMs : 0)
  const goneMs = Math.min(closedMs, serverGoneMs)
  const withdrawnMs = Math.min(graceOverMs, serverGoneMs + graceMs)
  const detail = `${observer.id} sees ${user} ${change.kind} on ${server.id} at ${seconds(nowMs)}; closed at ${seconds(goneMs)}`
  // TCP delivers what was written during a short partition once it heals, and nothing shows that it's out of date.
  const isHeldUp =
    history.fault?.kind === 'partition' &&
    history.fault.fromMs <= openedMs + transitMs(history) &&
    isDisturbed(history, [observer, server], nowMs)
  const isLate = change.kind === 'joined' && nowMs > withdrawnMs + spreadMs + transitMs(history)
  if (isLate && isHeldUp) history.count('announcements held up by a partition')
  else if (isLate) history.violate('nobody is announced who has gone', detail)
  if (change.kind !== 'left' || observer.gossip.status === 'stopped') return
  // No protocol can tell an unreachable server from a crashed one, so either fault may remove a user after `graceMs`.
  const isCutOff = (other: Process): boolean =>
    other.wasKilled || isDisturbed(history, [observer, other], nowMs - graceMs, nowMs)
  const sinceThisEntry = connections.slice(change.meta.connection).filter((other) => other.user === user)
  if (sinceThisEntry.some((other) => isCutOff(other.server))) return
  if (goneMs > nowMs) history.violate('only a fault removes a connected user', detail)
  else if (graceMs > 0 && change.isLast && !gone.has(user))
    history.violate('with graceMs, a user who reconnects never leaves the list', detail)
}

const checkLists = ({ history, servers, connections }: Room): void => {
  const lineOf = (user: string, { connection, revision }: Meta): string => `${user}:${connection}.${revision}`
  const expected = connections
    .filter(({ server, closedMs }) => Math.min(closedMs, server.endMs) === Infinity)
    .map(({ user, meta }) => lineOf(user, meta))
  for (const observer of history.running) {
    const lines = [...servers.get(observer)!.list(topic)].flatMap(({ id, metas }) =>
      metas.map((meta) => lineOf(id, meta)),
    )
    const extra = lines.filter((line) => !expected.includes(line))
    const missing = expected.filter((line) => !lines.includes(line))
    if (extra.length > 0 || missing.length > 0)
      history.violate(
        'each node lists exactly the connected users',
        `${observer.id} lacks [${missing.join()}], and has [${extra.join()}]`,
      )
  }
}
