// Arguments, variables and standard input as people and their shells really produce them.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { GossipInstance } from '../../../../src/gossip/node/gossip.js'
import { inspect } from '../../../../src/integrations/inspector/index.js'
import { nodeOptions } from '../../../../src/tools/cli/cluster.js'
import { runProgram } from '../../../../src/tools/cli/program.js'
import { SimulatedCluster } from '../../../../src/tools/testing/index.js'

const run = async (argv: string[], input: Buffer = Buffer.alloc(0)) => {
  let printed = ''
  const output = {
    write: (text: string): void => {
      printed += text
    },
  }
  const stdin = new PassThrough().end(input) as unknown as NodeJS.ReadStream
  const { signal } = new AbortController()
  const status = await runProgram(argv, { version: '1', stdin, stdout: output, stderr: output, signal })
  return { status, printed }
}

afterEach(() => jest.restoreAllMocks())

const setVariables = (variables: object): unknown =>
  jest.replaceProperty(process, 'env', { ...process.env, ...variables })

test.each(['a,b', 'a; b\r', 'a\r\nb\r\n'])('GOSSIP_KEY=%j holds two keys', (GOSSIP_KEY) => {
  setVariables({ GOSSIP_KEY })
  expect(nodeOptions({ cluster: 'orders' }).encryptionKeys).toEqual(['a', 'b'])
})

describe('with an inspector whose token and host came from files', () => {
  const token = '0123456789abcdef'
  const setUp = async () => {
    const gossip = new SimulatedCluster().start('a')
    gossip.set('mode', 'old')
    setVariables({ INSPECTOR_TOKEN: `${token}\r` })
    const inspector = await inspect(gossip, { token: `${token}\n`, host: '127.0.0.1\n' })
    return { gossip, inspector }
  }

  test.each<[string, (url: string) => string]>([
    ['a fragment from the address bar', (url) => `${url}#members`],
    ['spaces and capitals', (url) => ` ${url.toUpperCase()} `],
  ])('set accepts a URL with %s', async (_, typed) => {
    const { gossip, inspector } = await setUp()
    const result = await run(['set', 'mode=new', '--admin', typed(inspector.url)])
    await inspector.close()
    expect([result, gossip.get('mode')]).toEqual([{ status: 0, printed: '' }, 'new'])
  })

  test.each(['0', '-1', '10s', '60.000'])('a PUT with ttlMs=%s is refused and keeps the value', async (ttlMs) => {
    const { gossip, inspector } = await setUp()
    const request = { method: 'PUT', body: '"new"', headers: { authorization: `Bearer ${token}` } }
    const text = await (await fetch(`${inspector.url}values/mode?ttlMs=${ttlMs}`, request)).text()
    await inspector.close()
    expect([text, gossip.get('mode')]).toEqual([expect.stringContaining('a positive number of milliseconds'), 'old'])
  })

  test('an empty host is refused', async () => {
    await expect(inspect(new SimulatedCluster().start('a'), { host: '' })).rejects.toThrow('"host" must be a host name')
  })
})

test.each([
  [['set', 'a=1', '--ttl-ms', '60.000', '--admin', 'unused'], 'must be a whole number'],
  [['members', '-c', 'orders', '--where', 'beta=True'], 'True is not valid JSON'],
])('%j is a usage error', async (argv, message) => {
  expect(await run(argv)).toEqual({ status: 2, printed: expect.stringContaining(message) as string })
})

describe('agent --stdin', () => {
  /** Returns what the agent published and printed. */
  const publish = async (input: Buffer) => {
    const values: unknown[] = []
    const { start } = GossipInstance.prototype as { start: (this: GossipInstance<object>) => Promise<void> }
    jest.spyOn(GossipInstance.prototype, 'start').mockImplementation(function (this: GossipInstance<object>) {
      jest.spyOn(this, 'set').mockImplementation((...assignment) => void values.push(assignment))
      return start.call(this)
    })
    const { printed } = await run(['agent', '-c', 'orders', '--stdin'], input)
    return { values, printed }
  }

  test('reads UTF-8 with a byte order mark and CRLF, and only splits at line breaks', async () => {
    const { values } = await publish(Buffer.from('\uFEFFa=café à\r\n\r\nb="x\u2028y"'))
    expect(values).toEqual([
      ['a', 'café à'],
      ['b', 'x\u2028y'],
    ])
  })

  test.each(['False', 'TRUE', '.5', "{'a': 1}", "['a']", "'on'"])('refuses %s, and reads on', async (text) => {
    const { values, printed } = await publish(Buffer.from(`a=${text}\nb=${JSON.stringify(text)}\nc=0.50\n`))
    expect(Object.fromEntries(values as [string, unknown][])).toEqual({ b: text, c: 0.5 })
    expect(printed).toContain(`${text} is not valid JSON: correct it, or write a=${JSON.stringify(text)} for the text`)
  })

  test.each<[BufferEncoding, string, unknown[]]>([
    ['latin1', 'a=café\nb=1\n', [['b', 1]]],
    ['utf16le', '\uFEFFa=1\r\nb=2\r\n', []],
  ])('refuses the lines in %s that it would misread', async (encoding, text, values) => {
    const printed = expect.stringContaining('is not in UTF-8') as string
    expect(await publish(Buffer.from(text, encoding))).toEqual({ values, printed })
  })
})

test('marbles names the encoding of a recording that Windows PowerShell redirected', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'as-typed-'))
  const file = join(folder, 'incident.jsonl')
  writeFileSync(file, '\uFEFF{"format":1}\r\n', 'utf16le')
  const { printed } = await run(['marbles', file])
  rmSync(folder, { recursive: true })
  expect(printed).toContain('incident.jsonl is not in UTF-8')
})
