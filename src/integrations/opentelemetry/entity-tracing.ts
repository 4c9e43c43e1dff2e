import {
  context,
  type Link,
  ROOT_CONTEXT,
  type Span,
  SpanKind,
  SpanStatusCode,
  trace,
  TraceFlags,
  type Tracer,
} from '@opentelemetry/api'
import { Observable, tap } from 'rxjs'
import type { EntityTracing } from '../../features/entities/index.js'
import { inContextOfSubscriber } from '../../lib/async-context.js'
import { describe, errorTypeOf, system } from './tracing.js'

/**
 * The option `tracing` of entities. Each `dispatch` gets a span in the trace of its caller. Each attempt of a handler
 * begins a trace of its own, which links to the command that emitted the event.
 *
 * The spans contain the id of the entity, but no inputs, states, events or error messages.
 *
 * @see docs/guides/operations.md
 * @example createEntities(gossip, 'order', { store, initial, commands, onEvent, tracing: entityTracing() })
 * @experimental
 */
export function entityTracing(tracer: Tracer = trace.getTracer(system)): EntityTracing {
  return {
    // The span does not become active, because the command shares its batches and transactions with other requests.
    command: async ({ type, id, name }, dispatch) => {
      const attributes = { 'rpc.system': system, 'rpc.service': type, 'rpc.method': name, 'grapevine.entity.id': id }
      const span = tracer.startSpan(`${type}/${name}`, { kind: SpanKind.CLIENT, attributes })
      try {
        return await dispatch(traceparentOf(span))
      } catch (error) {
        // `instanceof` would load the entities into applications that have none.
        if ((error as Error).name === 'Refusal') span.setAttribute('grapevine.refusal', errorTypeOf(error))
        else markFailed(span, error)
        throw error
      } finally {
        span.end()
      }
    },

    handler$: ({ type, id, kind, key, attempt, traceparent }, attempt$) => {
      const inSpan$ = new Observable((subscriber) => {
        const { name, attributes } = describe(SpanKind.CONSUMER, `${type}/${kind}`)
        const ofEvent = { 'messaging.message.id': key, 'grapevine.entity.id': id, 'grapevine.attempt': attempt }
        const options = { kind: SpanKind.CONSUMER, attributes: { ...attributes, ...ofEvent } }
        const span = tracer.startSpan(name, { ...options, links: linksTo(traceparent) }, ROOT_CONTEXT)
        const traced$ = attempt$.pipe(
          tap({ error: (error: unknown) => markFailed(span, error), finalize: () => span.end() }),
        )
        return context.with(trace.setSpan(ROOT_CONTEXT, span), () => traced$.subscribe(subscriber))
      })
      return inSpan$.pipe(inContextOfSubscriber())
    },
  }
}

const markFailed = (span: Span, error: unknown): void => {
  span.setAttribute('error.type', errorTypeOf(error)).setStatus({ code: SpanStatusCode.ERROR })
}

/** The SDK's propagator would also store baggage of any size with each event. A link to an unsampled span leads nowhere. */
const traceparentOf = (span: Span): string | undefined => {
  const { traceId, spanId, traceFlags } = span.spanContext()
  return (traceFlags & TraceFlags.SAMPLED) === 0 ? undefined : `00-${traceId}-${spanId}-01`
}

const linksTo = (traceparent: string | undefined): Link[] => {
  const [, traceId, spanId] = traceparent?.split('-') ?? []
  if (traceId === undefined || spanId === undefined) return []
  return [{ context: { traceId, spanId, traceFlags: TraceFlags.SAMPLED, isRemote: true } }]
}
