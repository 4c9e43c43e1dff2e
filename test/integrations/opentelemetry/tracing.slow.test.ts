import { buildSync } from 'esbuild'
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { filter, firstValueFrom, map, Subject } from 'rxjs'
import { nssocketFlags } from '../../support/node-flags.js'
import { forkNode, killProcesses, type RunningProcess } from '../../support/processes.js'
import type { Action, FinishedSpan } from './traced-process.js'

const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-tracing-'))
const spans: FinishedSpan[] = []
const arrivals = new Subject<void>()
let caller: RunningProcess

/** Starts a traced process and returns it along with its node's port. */
const start = (...args: string[]): Promise<{ child: RunningProcess; port: number }> =>
  new Promise((resolve, reject) => {
    const started = forkNode(join(folder, 'process.mjs'), args, { nodeOptions: nssocketFlags })
    started.child.on('exit', () => reject(new Error(`the ${args[0]} has ended`)))
    started.child.on('message', (message: { span: FinishedSpan } | { port: number }) => {
      if ('port' in message) return resolve({ child: started, port: message.port })
      spans.push(message.span)
      arrivals.next()
    })
  })

beforeAll(async () => {
  symlinkSync(join(__dirname, '../../../node_modules'), join(folder, 'node_modules'))
  buildSync({
    entryPoints: [join(__dirname, 'traced-process.ts')],
    outfile: join(folder, 'process.mjs'),
    bundle: true,
    platform: 'node',
    format: 'esm',
    external: ['@nestjs/*', '@opentelemetry/*', 'reflect-metadata', 'rxjs', 'nssocket', 'fast-write-atomic'],
  })
  const { port } = await start('service')
  caller = (await start('caller', String(port))).child
})

afterAll(async () => {
  await killProcesses()
  rmSync(folder, { recursive: true })
})

const treeOf = (parent: FinishedSpan): string[] => {
  const children = spans.filter(({ traceId, parentId }) => traceId === parent.traceId && parentId === parent.id)
  children.sort((a, b) => a.line.localeCompare(b.line))
  return [parent.line, ...children.flatMap(treeOf).map((line) => `  ${line}`)]
}

/** Has the caller run `action` inside a root span. Waits for `count` spans, then returns them as an indented tree. */
const traceOf = (action: Action, count: number): Promise<string[]> => {
  spans.length = 0
  caller.send(action)
  const roots = (): FinishedSpan[] => spans.filter(({ parentId }) => parentId === undefined)
  return firstValueFrom(
    arrivals.pipe(
      filter(() => spans.length >= count && roots().some(({ line }) => line.endsWith(action))),
      map(() => roots().flatMap(treeOf)),
    ),
  )
}

test.each<[string, Action, string[]]>([
  [
    'a request',
    'request',
    ['caller CLIENT stock', '  service SERVER stock', '    service INTERNAL query', 'caller INTERNAL render'],
  ],
  [
    'a request that fails',
    'failingRequest',
    [
      'caller CLIENT broken, failed: HANDLER_FAILED, exception',
      '  service SERVER broken, failed: RangeError, exception',
    ],
  ],
  [
    'a cancelled stream',
    'cancelledStream',
    ['caller CLIENT ticks', '  service SERVER ticks', '    service INTERNAL query'],
  ],
  [
    'a stream from a generator',
    'generator',
    ['caller CLIENT rows', '  service SERVER rows', '    service INTERNAL query', '    service INTERNAL query'],
  ],
  [
    'a broadcast with custom headers',
    'broadcast',
    ['caller PRODUCER send chat', '  service CONSUMER process chat', '    service INTERNAL query for acme'],
  ],
  [
    'a call through the Nest transport',
    'nestCall',
    ['caller CLIENT price', '  service SERVER price', '    service INTERNAL query'],
  ],
  [
    'a call that throws an RpcException',
    'failingNestCall',
    ['caller CLIENT buy, failed: HANDLER_FAILED, exception', '  service SERVER buy, failed: RPC_EXCEPTION, exception'],
  ],
  [
    'an event through the Nest transport',
    'nestEvent',
    ['caller PRODUCER send user.*', '  service CONSUMER process user.*', '    service INTERNAL query'],
  ],
])('%s produces a single trace across both processes', async (_, action, lines) => {
  const expected = [`caller INTERNAL ${action}`, ...lines.map((line) => `  ${line}`)]
  expect(await traceOf(action, expected.length)).toEqual(expected)
})

test("a request's spans have attributes for the topic and the peer", async () => {
  await traceOf('request', 5)
  const attributesOf = (kind: string): unknown => spans.find(({ line }) => line.includes(kind))?.attributes
  const common = { 'rpc.system': 'grapevine-rx', 'rpc.method': 'stock' }
  expect(attributesOf('CLIENT')).toEqual({ ...common, 'grapevine.peer': 'service' })
  expect(attributesOf('SERVER')).toEqual({ ...common, 'grapevine.peer': 'caller' })
})

test("shared map traffic doesn't create spans", async () => {
  expect(await traceOf('mapWrite', 1)).toEqual(['caller INTERNAL mapWrite'])
})
