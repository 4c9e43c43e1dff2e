import { SpanStatusCode, trace } from '@opentelemetry/api'
import {
  InMemorySpanExporter,
  NodeTracerProvider,
  SimpleSpanProcessor,
  AlwaysOffSampler,
} from '@opentelemetry/sdk-trace-node'
import { Refusal } from 'grapevine-rx/entities'
import { entityTracing } from 'grapevine-rx/opentelemetry'
import { memoryStore } from 'grapevine-rx/testing'
import { NEVER } from 'rxjs'
import { commands, Games } from '../../features/entities/games.js'

const exporter = new InMemorySpanExporter()
new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register()
const tracer = trace.getTracer('application')
beforeEach(() => exporter.reset())

const spansNamed = (name: string) => exporter.getFinishedSpans().filter((span) => span.name === name)

test('each attempt links to its command, also after a crash and as a dead letter', async () => {
  const news = jest
    .fn<unknown, [unknown, { readonly key: string }]>()
    .mockReturnValueOnce(NEVER)
    .mockImplementationOnce(() => Promise.reject(new Refusal('DECLINED', 'secret')))
    .mockImplementation(() => Promise.resolve().then(() => tracer.startSpan('query').end()))
  const games = new Games({
    onEvent: { news },
    handlerTimeoutMs: 100,
    retry: { firstDelayMs: 10_000 },
    tracing: entityTracing(),
  })
  const request = await tracer.startActiveSpan('request', async (span) => {
    await games.settle(games.latest.dispatch('17', 'announce', ['secret']))
    return span.spanContext()
  })
  await games.cluster.advanceByAsync(2000)
  games.cluster.crash(games.hostOfOwner('17'))
  games.startAll(['d'], 2000)
  await games.cluster.advanceByAsync(30_000)
  expect(await games.settle(games.latest.deadLetters.retry(news.mock.calls[0]![1].key))).toBe(true)
  await games.cluster.advanceByAsync(2000)

  const [command] = spansNamed('game/announce')
  expect(command?.parentSpanContext).toEqual(request)
  const link = { context: { traceId: request.traceId, spanId: command?.spanContext().spanId } }
  const linked = { parentSpanContext: undefined, links: [link] }
  const attempts = spansNamed('process game/news')
  expect(attempts).toMatchObject([
    { ...linked, attributes: { 'grapevine.attempt': 1 }, status: { code: SpanStatusCode.ERROR } },
    { ...linked, attributes: { 'grapevine.attempt': 2, 'error.type': 'DECLINED' } },
    { ...linked, attributes: { 'grapevine.attempt': 1 }, status: { code: SpanStatusCode.UNSET } },
  ])
  expect(spansNamed('query')[0]?.parentSpanContext).toEqual(attempts[2]?.spanContext())
  const contents = exporter.getFinishedSpans().map(({ attributes, events, status }) => ({ attributes, events, status }))
  expect(JSON.stringify(contents)).not.toContain('secret')
})

test('the span of a command has an error for a failure, but not for a refusal', async () => {
  const note = (): never => {
    throw new Refusal('FULL')
  }
  const games = new Games({ commands: { ...commands, note }, tracing: entityTracing() }, ['a'])
  expect(await games.settle(games.latest.dispatch('17', 'note', 'hello'))).toBeInstanceOf(Refusal)
  await games.settle(games.latest.dispatch('', 'note', 'hello'))
  expect(spansNamed('game/note')).toMatchObject([
    { attributes: { 'grapevine.refusal': 'FULL' }, status: { code: SpanStatusCode.UNSET } },
    { attributes: { 'error.type': 'INVALID_INPUT' }, status: { code: SpanStatusCode.ERROR } },
  ])
})

const unsampled = new NodeTracerProvider({ sampler: new AlwaysOffSampler() }).getTracer('application')

test.each([
  { command: 'is not traced', tracing: undefined },
  { command: 'is not sampled', tracing: entityTracing(unsampled) },
])('an event stores no trace context if its command $command', async ({ tracing }) => {
  const store = memoryStore()
  const save = jest.spyOn(store, 'save')
  const games = new Games({ store, tracing }, ['a'])
  await games.settle(games.latest.dispatch('17', 'announce', ['hello']))
  expect(JSON.stringify(save.mock.calls)).toContain('hello')
  expect(JSON.stringify(save.mock.calls)).not.toContain('traceparent')
})
