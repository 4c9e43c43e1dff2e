import { createMessages, type Messages, RequestError } from 'grapevine-rx/messages'
import { defer, finalize, interval, map, type Observable, take, takeUntil } from 'rxjs'
import { isCut, isDisturbed, transitMs } from '../disturbance.js'
import type { History, Process } from '../history.js'
import { seconds } from '../report.js'
import type { Application, Workload } from '../workload.js'

const timeoutMs = 10_000

/** Instructions for the handler. For a request, `length` is 1. */
interface Order {
  readonly id: number
  readonly length: number
  /** The delay before each value. */
  readonly periodMs: number
  /** Whether the handler should throw instead of responding. */
  readonly throws: boolean
}

interface Call extends Order {
  readonly kind: 'request' | 'stream'
  readonly caller: Process
  /** The target peer, or `undefined` if any node may answer. */
  readonly peer: string | undefined
  readonly startMs: number
  readonly values: unknown[]
  endMs: number
  error?: unknown
  /** The processes that ran the handler. */
  readonly handlers: Process[]
  isHandlerRunning: boolean
}

/**
 * Every process sends requests and opens streams, either to a key's owner or to any node. Each call must finish and
 * report its outcome accurately.
 */
export const calls: Workload = {
  name: 'calls',
  actEveryMs: 600,
  // The longest stream lasts 24 s.
  settleMs: 35_000,
  begin: (history) => {
    const all: Call[] = []
    return {
      start: (process) => start(history, process, all),
      check: () => all.forEach((call) => checkCall(history, call)),
    }
  },
}

const start = (history: History, process: Process, all: Call[]): Application => {
  const messages = createMessages(process.gossip, { namespace: 'calls' })
  const handle$ = (order: unknown): Observable<string> => {
    const { id, length, periodMs, throws } = order as Order
    const call = all[id]!
    call.handlers.push(process)
    history.trace(process, `handles call ${id}`)
    if (throws) throw Object.assign(new Error('as ordered'), { code: `E${id}` })
    return defer(() => {
      call.isHandlerRunning = true
      return interval(periodMs, process.time).pipe(
        take(length),
        map((i) => `${id}.${i}`),
        finalize(() => {
          call.isHandlerRunning = false
        }),
      )
    })
  }
  messages.answer('request', handle$)
  messages.answerStream('stream', handle$)
  return { ready: messages.ready(), act: () => all.push(makeCall(history, process, messages, all.length)) }
}

const makeCall = (history: History, caller: Process, messages: Messages, id: number): Call => {
  const { dice } = history
  const kind = dice.chance(0.85) ? 'request' : 'stream'
  // A stream that emits only every 12 s exceeds the idle connection timeout.
  const [length, periodMs] =
    kind === 'request'
      ? [1, dice.one([0, 0, 100, 1500])]
      : dice.one([
          [dice.between(1, 15), 1000],
          [2, 12_000],
        ] as const)
  const order = { id, length, periodMs, throws: dice.chance(0.05) }
  const peer = dice.chance(0.7) ? caller.gossip.owner(String(id)) : undefined
  const values: unknown[] = []
  const startMs = history.nowMs
  const call: Call = {
    ...order,
    kind,
    caller,
    peer,
    startMs,
    values,
    endMs: Infinity,
    handlers: [],
    isHandlerRunning: false,
  }
  const end = (error?: unknown): void => {
    Object.assign(call, { endMs: history.nowMs, error })
    history.trace(caller, `ends call ${id}${error instanceof Error ? `: ${error.message}` : ''}`)
  }
  history.trace(caller, `makes call ${id}, a ${kind} to ${peer ?? 'any node'}`)
  const values$ =
    kind === 'request'
      ? peer === undefined
        ? messages.requestAny(kind, order, { timeoutMs })
        : messages.request(peer, kind, order, { timeoutMs })
      : peer === undefined
        ? messages.streamAny(kind, order)
        : messages.stream(peer, kind, order)
  queueMicrotask(() =>
    values$
      .pipe(takeUntil(caller.ended$))
      .subscribe({ next: (value) => values.push(value), error: end, complete: end }),
  )
  return call
}

const checkCall = (history: History, call: Call): void => {
  const { id, kind, caller, startMs, endMs, values, error, handlers } = call
  const outcome = error instanceof RequestError ? `${error.code}, retry is safe: ${error.isRetrySafe}` : 'no error'
  const expect = (rule: string, holds: boolean): void => {
    if (holds) return
    const times = `from ${seconds(startMs)} to ${seconds(endMs)}`
    const ran = `handled by [${handlers.map((handler) => handler.id).join()}]`
    const reason = error instanceof Error ? error.message : ''
    const detail = `${kind} ${id} of ${caller.id} to ${call.peer ?? 'any node'}, ${times}, ${ran}: [${values.join()}], ${outcome} ${reason}`
    history.violate(rule, detail)
  }
  history.count(`${kind}s with ${outcome}`)
  expect('a handler runs at most once', handlers.length <= 1)
  expect(
    'the values arrive in order, and none is omitted',
    values.every((value, i) => value === `${id}.${i}`),
  )
  expect('a handler ends with its call', !call.isHandlerRunning || handlers[0]!.endMs < Infinity)
  expect('each call ends', endMs < Infinity)
  // On a slow core, the timeout has to wait for the CPU like any other work.
  if (kind === 'request' && history.fault?.kind !== 'pause')
    expect('a request ends within its timeout', endMs <= startMs + timeoutMs + history.longestCpuWaitMs)
  // A call is simply cut short when its caller exits, so there's no outcome to check.
  if (endMs >= caller.endMs) return
  if (error === undefined) return expect('a call completes only after its last value', values.length === call.length)
  if (!(error instanceof RequestError)) return expect('a call fails with a RequestError', false)
  expect('a retry is safe only if no handler has run', !error.isRetrySafe || handlers.length === 0)
  if (error.code === 'HANDLER_FAILED') expect('the error of a handler keeps its code', error.cause?.code === `E${id}`)
  else expect('only a fault fails a call, and a cut link only for 10 s', hasExcuse(history, call, error))
}

const hasExcuse = (history: History, call: Call, { peer, code }: RequestError): boolean => {
  const { kind, caller, startMs, endMs, periodMs } = call
  const callees = history.processes.filter(
    (callee) => (peer === undefined || callee.name === peer) && callee.startMs <= endMs,
  )
  // To beat its timeout, a request needs a route early enough for the trip and the handler's work.
  const neededMs =
    kind === 'request' && code === 'TIMEOUT' ? Math.max(startMs, endMs - transitMs(history) - periodMs) : endMs
  return callees.some((callee) => {
    // A leaving node waits for requests, but not for streams.
    if (kind === 'stream' && callee.endMs <= endMs && callee.endMs + transitMs(history) > startMs) return true
    // Once traffic is routed around a cut link, the cut no longer excuses a failure, even for a call that started
    // earlier.
    const fromMs = isCut(history.plan) ? Math.min(neededMs, callee.leaveMs) : startMs
    return isDisturbed(history, [caller, callee], fromMs, endMs)
  })
}
