import {
  type Attributes,
  context,
  type Context,
  propagation,
  ROOT_CONTEXT,
  type Span,
  SpanKind,
  SpanStatusCode,
  trace,
  type Tracer,
} from '@opentelemetry/api'
import { defer, isObservable, type MonoTypeOperatorFunction, Observable, tap } from 'rxjs'
import { isThenable } from '../../lib/arguments.js'
import { messageOf } from '../../lib/show.js'
import type { Caller, Messages, ReceivedMessage, SendOptions } from '../../messages/index.js'

const system = 'grapevine-rx'

/**
 * The same messages, with a span on both sides of each request, stream and message. The headers carry the context in the format of
 * your SDK's propagator, by default W3C Trace Context. Handlers and subscribers run in the context of their span.
 *
 * A request or a stream checks its arguments when it is subscribed, so a `ValueError` arrives as the error of the Observable.
 *
 * @see docs/guides/operations.md
 * @example
 * const messages = withTracing(createMessages(gossip))
 * GossipModule.forRoot({ cluster: 'orders', messages: { wrap: withTracing } })
 */
export function withTracing<M extends Pick<Messages, 'gaps$'>>(
  messages: M,
  tracer: Tracer = trace.getTracer(system),
): M {
  const inner = messages as unknown as Messages // the types of topics are the caller's concern
  const start = (kind: SpanKind, topic: string, peer: unknown, parent = context.active()): Traced => {
    const [name, attributes] = describe(kind, topic)
    if (typeof peer === 'string') attributes['grapevine.peer'] = peer
    const span = tracer.startSpan(name, { kind, attributes }, parent)
    return { span, context: trace.setSpan(parent, span) }
  }
  const send = <R>(method: Method<R>, peer: unknown, ...[topic, value, options]: Sent): R => {
    const traced = start(SpanKind.PRODUCER, topic, peer)
    return run(traced, () => method(topic, value, withContext(options, traced)))
  }
  const call$ = <R>(method: Method<Observable<R>>, peer: unknown, ...[topic, value, options]: Sent) =>
    defer(() => {
      const traced = start(SpanKind.CLIENT, topic, peer)
      return defer(() => method(topic, value, withContext(options, traced))).pipe(ending(traced.span))
    })
  const handle =
    <Q, R>(topic: string, handler: (value: Q, caller: Caller) => R) =>
    (value: Q, caller: Caller): R => {
      const traced = start(SpanKind.SERVER, topic, caller.peer, parentOf(caller))
      // The result of a call that has ended early never gets a subscriber.
      caller.signal.addEventListener('abort', () => end(traced.span))
      return run(traced, () => handler(value, caller))
    }
  const consume$ = <T>(topic: string): Observable<ReceivedMessage<T>> => {
    const messages$ = inner.of$<T>(topic)
    return new Observable((subscriber) =>
      messages$.subscribe({
        next: (message) =>
          run(start(SpanKind.CONSUMER, topic, message.peer, parentOf(message)), () => subscriber.next(message)),
        error: (error: unknown) => subscriber.error(error),
        complete: () => subscriber.complete(),
      }),
    )
  }
  const outer: Messages = {
    ...inner,
    of$: consume$,
    send: (peer, ...rest) => send((...traced) => inner.send(peer, ...traced), peer, ...rest),
    sendPaced: (peer, ...rest) => send((...traced) => inner.sendPaced(peer, ...traced), peer, ...rest),
    broadcast: (...all) => send((...traced) => inner.broadcast(...traced), undefined, ...all),
    broadcastPaced: (...all) => send((...traced) => inner.broadcastPaced(...traced), undefined, ...all),
    request: (peer, ...rest) => call$((...traced) => inner.request(peer, ...traced), peer, ...rest),
    requestAny: (...all) => call$((...traced) => inner.requestAny(...traced), undefined, ...all),
    stream: (peer, ...rest) => call$((...traced) => inner.stream(peer, ...traced), peer, ...rest),
    streamAny: (...all) => call$((...traced) => inner.streamAny(...traced), undefined, ...all),
    answer: (topic, handler) => inner.answer(topic, handle(topic, handler)),
    answerStream: (topic, handler) => inner.answerStream(topic, handle(topic, handler)),
  }
  return outer as unknown as M
}

type Sent = [topic: string, value?: unknown, options?: SendOptions | undefined]
type Method<R> = (...sent: Sent) => R

interface Traced {
  readonly span: Span
  readonly context: Context
}

/** Names and attributes follow the semantic conventions for RPC and for messaging. */
const operations: Partial<Record<SpanKind, string>> = { [SpanKind.PRODUCER]: 'send', [SpanKind.CONSUMER]: 'process' }

const describe = (kind: SpanKind, topic: string): [name: string, attributes: Attributes] => {
  const operation = operations[kind]
  if (operation === undefined) return [topic, { 'rpc.system': system, 'rpc.method': topic }]
  return [
    `${operation} ${topic}`,
    { 'messaging.system': system, 'messaging.operation.name': operation, 'messaging.destination.name': topic },
  ]
}

const withContext = (options: SendOptions | undefined, traced: Traced): SendOptions => {
  const headers = { ...options?.headers }
  propagation.inject(traced.context, headers)
  return { ...options, headers }
}

const parentOf = ({ headers = {} }: SendOptions): Context => propagation.extract(ROOT_CONTEXT, headers)

/** The SDK logs an error for a span that ends twice. */
const end = (span: Span): void => {
  if (span.isRecording()) span.end()
}

const fail = (span: Span, error: unknown): void => {
  if (!span.isRecording()) return
  const { code, name = 'Error' } = Object(error) as { code?: unknown; name?: unknown }
  span.recordException(error instanceof Error ? error : messageOf(error))
  span.setAttribute('error.type', String(typeof code === 'string' ? code : name))
  span.setStatus({ code: SpanStatusCode.ERROR, message: messageOf(error) }).end()
}

const ending = <T>(span: Span): MonoTypeOperatorFunction<T> =>
  tap({ error: (error: unknown) => fail(span, error), finalize: () => end(span) })

/** Runs an action in the context of a span. The span ends with the result: at once, or with its promise, Observable or iterator. */
const run = <R>(traced: Traced, action: () => R): R => {
  try {
    return follow(traced, context.with(traced.context, action)) as R
  } catch (error) {
    fail(traced.span, error)
    throw error
  }
}

const follow = (traced: Traced, result: unknown): unknown => {
  const { span } = traced
  if (isThenable(result)) {
    return Promise.resolve(result).then(
      (value) => follow(traced, value),
      (error: unknown) => {
        fail(span, error)
        throw error
      },
    )
  }
  if (isObservable(result)) {
    const values$ = result.pipe(ending(span))
    return new Observable((subscriber) => context.with(traced.context, () => values$.subscribe(subscriber)))
  }
  if (Symbol.asyncIterator in Object(result)) return iterate(traced, result as AsyncIterable<unknown>)
  end(span)
  return result
}

/** A generator runs in the context of the caller of each `next`. */
const iterate = (traced: Traced, values: AsyncIterable<unknown>): AsyncIterable<unknown> => {
  const iterator = values[Symbol.asyncIterator]()
  const next = async (): Promise<IteratorResult<unknown>> => {
    try {
      const step = await context.with(traced.context, () => iterator.next())
      if (step.done === true) end(traced.span)
      return step
    } catch (error) {
      fail(traced.span, error)
      throw error
    }
  }
  const stop = iterator.return?.bind(iterator)
  return { [Symbol.asyncIterator]: () => ({ next, ...(stop && { return: context.bind(traced.context, stop) }) }) }
}
