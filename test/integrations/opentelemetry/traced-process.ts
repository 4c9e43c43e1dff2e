// Runs as either the caller or the service in `tracing.slow.test.ts`. Uses the real OpenTelemetry SDK and sends each
// finished span to the parent process.
import { quiet } from '../nestjs/scenarios/support.js'
import { Controller, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { EventPattern, MessagePattern, RpcException } from '@nestjs/microservices'
import { context, propagation, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api'
import { NodeTracerProvider, type ReadableSpan } from '@opentelemetry/sdk-trace-node'
import { setImmediate } from 'node:timers/promises'
import { GossipModule, GossipService, MessagesService } from 'grapevine-rx/nestjs'
import { GossipClient, gossipTransport } from 'grapevine-rx/nestjs/microservices'
import { withTracing } from 'grapevine-rx/opentelemetry'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { concat, defer, isObservable, NEVER, of, take, tap } from 'rxjs'

const [, , name, seedPort] = process.argv as [string, string, 'caller' | 'service', string | undefined]

const summaryOf = (span: ReadableSpan) => ({
  traceId: span.spanContext().traceId,
  id: span.spanContext().spanId,
  parentId: span.parentSpanContext?.spanId,
  line: [
    `${name} ${SpanKind[span.kind]} ${span.name}`,
    ...(SpanStatusCode[span.status.code] === 'ERROR' ? [`failed: ${String(span.attributes['error.type'])}`] : []),
    ...span.events.map((event) => event.name),
  ].join(', '),
  attributes: span.attributes,
})
export type FinishedSpan = ReturnType<typeof summaryOf>

const done = (): Promise<void> => Promise.resolve()
const onEnd = (span: ReadableSpan): void => void process.send?.({ span: summaryOf(span) })
new NodeTracerProvider({
  spanProcessors: [{ onStart: () => undefined, onEnd, forceFlush: done, shutdown: done }],
}).register()

// Mimic Sentry, which activates a copy of each context and only injects the active one.
const activate = context.with.bind(context)
const inject = propagation.inject.bind(propagation)
context.with = (given, ...rest) => activate(given.setValue(Symbol.for('copy'), true), ...rest)
propagation.inject = (given, ...rest) => {
  if (given === context.active()) inject(given, ...rest)
}

const tracer = trace.getTracer('application')
/** Records an application span. Its parent reveals which context was active. */
const mark = (label: string): number => {
  tracer.startSpan(label).end()
  return 1
}

@Controller()
class Handlers {
  @MessagePattern('price')
  async price(): Promise<number> {
    await setImmediate()
    return mark('query')
  }

  @MessagePattern('buy')
  buy(): never {
    throw new RpcException('sold out')
  }

  @EventPattern('user.*')
  user(_: unknown): void {
    mark('query')
  }
}

@Module({
  imports: [
    GossipModule.forRoot({
      cluster: 'traces',
      name,
      seeds: seedPort === undefined ? [] : [`127.0.0.1:${seedPort}`],
      messages: { wrap: withTracing },
    }),
  ],
  controllers: name === 'service' ? [Handlers] : [],
  providers: [GossipClient],
})
class AppModule {}

const app = await NestFactory.createMicroservice(AppModule, { ...gossipTransport(), ...quiet })
const gossip = app.get<GossipService>(GossipService)
const messages = app.get<MessagesService>(MessagesService)
const client = app.get(GossipClient)
const flags = createSharedMap(gossip, 'flags')

if (name === 'service') {
  messages.answer('stock', async () => {
    await setImmediate()
    return mark('query')
  })
  messages.answer('broken', () => Promise.reject(new RangeError('no stock')))
  messages.answerStream('ticks', () =>
    concat(
      defer(() => of(mark('query'))),
      NEVER,
    ),
  )
  messages.answerStream('rows', async function* () {
    yield mark('query')
    await setImmediate()
    yield mark('query')
  })
  messages.of$('chat').subscribe(({ headers }) => mark(`query for ${headers?.['tenant']}`))
}
await app.listen()
await messages.ready()

const actions = {
  request: () => messages.request('service', 'stock').pipe(tap(() => mark('render'))),
  failingRequest: () => messages.requestAny('broken'),
  cancelledStream: () => messages.stream('service', 'ticks').pipe(take(1)),
  generator: () => messages.streamAny('rows'),
  broadcast: () => messages.broadcast('chat', 'hello', { headers: { tenant: 'acme' } }),
  nestCall: () => client.send('price', {}),
  failingNestCall: () => client.send('buy', {}),
  nestEvent: () => client.emit('user.7', {}),
  mapWrite: () =>
    defer(() => {
      flags.set('beta', true)
      return flags.replicated()
    }),
}
export type Action = keyof typeof actions

process.on('message', (action: Action) =>
  tracer.startActiveSpan(action, (span) => {
    const result = actions[action]()
    const end = (): void => span.end()
    if (isObservable(result)) result.subscribe({ error: end, complete: end })
    else end()
  }),
)
process.on('disconnect', () => process.exit())
process.send?.({ port: gossip.address.port })
