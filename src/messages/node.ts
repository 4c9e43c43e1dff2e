import { BehaviorSubject, concat, defer, filter, race, Subject, Subscription, take, takeUntil, timer } from 'rxjs'
import { openChannels } from '../api/channels.js'
import type { GossipInstance } from '../api/gossip.js'
import { goneGossipMs } from '../core/state/peers/forgotten-peers.js'
import { type AnyValues, LifecycleError, type PeerName } from '../index.js'
import { exactScheduler, processScheduler } from '../lib/schedulers.js'
import { messageOf } from '../lib/show.js'
import type { Channels } from '../network/channels/channel.js'
import { Answers } from './calls/answers.js'
import { Requests } from './calls/requests.js'
import type { MessagesContext } from './context.js'
import { absenceGaps$ } from './delivery/absences.js'
import { Directory } from './delivery/directory.js'
import { maxFrameBytes } from './delivery/envelope.js'
import { Inbox } from './delivery/inbox.js'
import { Losses } from './delivery/losses.js'
import { Outbox } from './delivery/outbox.js'

/** How long `close` waits for the peers to confirm the last messages. */
const closeTimeoutMs = 500
/**
 * How long the start and the end of a node wait for a peer that does not reply. What the peer sends later is reported if it is lost.
 * A first contact takes more than five round trips.
 */
const silentPeerMs = 5000

type Settings = Pick<MessagesContext, 'service' | 'topics' | 'maxPayloadBytes' | 'maxUnconfirmedBytes'>

/** Connects the two layers: the outbox and the inbox deliver envelopes, and messages, requests and streams travel in them. */
export const createMessageNode = (gossip: GossipInstance<AnyValues>, settings: Settings) => {
  const { service } = settings
  const keys = gossip.namespace(service)
  // The timeouts of an application are exact. In a simulation, they follow the node.
  const scheduler = keys.scheduler === processScheduler ? exactScheduler : keys.scheduler
  const directory = new Directory(gossip, service, keys, scheduler)
  const losses = new Losses(keys, scheduler)
  const phase = new BehaviorSubject<'waiting' | 'open' | 'closed'>('waiting')
  /** Completes when the node is ready, or errors if it closes before. */
  const ready = new Subject<never>()
  const closed = new Subject<never>()
  const silence$ = timer(silentPeerMs, scheduler)
  const steps = new Subscription()
  let channels: Channels | undefined

  const endCalls = (peer: PeerName, detail: string, lastId?: number): void => {
    requests.failAll(peer, detail, lastId)
    answers.cancelAll(peer)
  }
  const context: MessagesContext = {
    ...settings,
    gossip,
    keys,
    scheduler,
    directory,
    losses,
    phase,
    runningRequests: new BehaviorSubject(0),
    connect: (peer, at, events) =>
      peer === gossip.name || channels === undefined
        ? inbox.connectLocally(events)
        : channels.connect(peer, at, events),
    events: {
      received: (peer, content) => {
        switch (content[0]) {
          case 'request':
          case 'stream':
            return answers.start(peer, content)
          case 'check':
            return answers.check(peer, content[1])
          case 'cancel':
            return answers.cancel(peer, content[1])
          case 'reset':
            return endCalls(peer, 'the peer could not reach this node', content[1])
          default:
            return requests.take(peer, content)
        }
      },
      disconnected: (peer) => {
        requests.reroute(peer)
        gossip.suspect(peer)
      },
      interrupted: (peer, detail) => {
        outbox.send(peer, ['reset', answers.lastIds.get(peer) ?? 0])
        endCalls(peer, detail)
      },
      ended: (peer, detail) => {
        endCalls(peer, detail)
        answers.lastIds.delete(peer)
      },
    },
  }
  const inbox = new Inbox(context)
  const outbox = new Outbox(context)
  const requests = new Requests(context, outbox)
  const answers = new Answers(context, outbox)

  const listen = (): void => {
    const fail = (cause: unknown): void => {
      keys.report({ kind: 'messages-unavailable', message: `this node cannot exchange messages: ${messageOf(cause)}` })
      close(cause as Error)
    }
    try {
      channels = openChannels(gossip, { service, maxFrameBytes, accept: (channel) => inbox.accept(channel) })
      channels.listening.catch(fail)
      directory.start()
    } catch (cause) {
      fail(cause)
    }
  }

  const join = (): void => {
    if (steps.closed) return
    const becomeReady = (): void => {
      inbox.isReady = true
      ready.complete()
      // Gossip tells of a departed peer for a limited time. The margin lets a node that returns complete an exchange.
      const gaps$ = absenceGaps$(context, inbox, (5 / 6) * goneGossipMs(gossip.config.settings))
      steps.add(gaps$.subscribe((gap) => losses.missed(gap)))
    }
    steps.add(race(inbox.greeted$(), silence$).pipe(take(1)).subscribe(becomeReady))
    phase.next('open')
  }

  /** Delivers what is queued, and then releases everything. */
  const close = (reason: Error = new LifecycleError('the messages were closed before they were ready')): void => {
    if (steps.closed) return
    steps.unsubscribe()
    ready.error(reason)
    phase.next('closed')
    answers.close()
    inbox.confirmAll()
    race(outbox.whenConfirmed$(), timer(closeTimeoutMs, scheduler)).subscribe(() => {
      outbox.close()
      inbox.close()
      // In the same turn, because a new connection would get confirmations for messages that no subscriber receives.
      channels?.close()
      directory.close(outbox.broadcasts)
      losses.close()
      inbox.subscribers.complete()
      closed.complete()
    })
  }

  // No peer can have routed a request to a node that has never had a handler.
  const announced$ = defer(() => (answers.hasOffered ? requests.announceDrain$().pipe(takeUntil(silence$)) : []))
  const idle$ = context.runningRequests.pipe(filter((count) => count === 0))
  const confirmed$ = defer(() => outbox.whenConfirmed$())
  const started$ = gossip.members$.pipe(filter(({ size }) => size > 0))
  const joined$ = gossip.status$.pipe(
    filter(({ kind }) => kind !== 'idle' && kind !== 'joining' && kind !== 'stopped' && channels !== undefined),
  )
  const publish = (): void => directory.publish(outbox.broadcasts)
  steps.add(gossip.delayLeave('requests', concat(announced$, idle$.pipe(take(1)))))
  steps.add(gossip.delayLeave('unconfirmed messages', confirmed$, { isHandover: true }))
  steps.add(gossip.status$.subscribe({ next: publish, complete: () => close(gossip.status.reason) }))
  steps.add(started$.pipe(take(1)).subscribe(listen))
  steps.add(joined$.pipe(take(1)).subscribe(join))
  const [ready$, closed$] = [ready.asObservable(), closed.asObservable()]
  return { context, inbox, outbox, requests, answers, close, ready$, closed$ }
}
