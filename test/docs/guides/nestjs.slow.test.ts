import ts from 'typescript'
import { closeAll } from '../../gossip/network/transport/sockets.js'
import { reservePorts } from '../../support/ports.js'
import { start } from '../program.js'
import { blockWith, root } from '../support.js'

const page = 'docs/guides/nestjs.md'

/** Compiles with the tsconfig.json of the page, because esbuild emits no metadata of decorators. */
const compile = (code: string): string => {
  const { compilerOptions } = JSON.parse(blockWith(page, 'compilerOptions')) as { compilerOptions: unknown }
  const { options } = ts.convertCompilerOptionsFromJson(compilerOptions, root)
  return ts.transpileModule(code, { compilerOptions: options, fileName: 'main.mts' }).outputText
}

afterEach(closeAll)

test('the replicas of the NestJS guide share a banner that outlives its writer, and tell a leave from a crash', async () => {
  const port = await reservePorts()
  const code = compile(blockWith(page, '// main.ts').replaceAll('7820-7829', `${port}-${port + 9}`))
  const startReplica = async (name: string, httpPort: number) => {
    const replica = start(code, [name, `${httpPort}`])
    await replica.prints(`${name} is ready\n`)
    return Object.assign(replica, { url: `http://127.0.0.1:${httpPort}/banner` })
  }
  const bannerAt = async (url: string) => `${await (await fetch(url)).text()}\n`
  const banner = blockWith(page, '{"banner"')

  const ada = await startReplica('ada', port + 10)
  const bob = await startReplica('bob', port + 11)
  const withoutWarnings = bob.output.replace(/^\[Nest\].* WARN .*\n/gm, '') // a busy machine may cause some
  expect(withoutWarnings).toBe(blockWith(page, 'bob is ready'))
  await fetch(ada.url, { method: 'PUT', body: new URLSearchParams({ text: 'Back at noon' }) })
  expect(await bannerAt(bob.url)).toBe(banner)

  await ada.end('SIGINT')
  await bob.prints(blockWith(page, 'ada left'))
  const cem = await startReplica('cem', port + 12)
  expect(await bannerAt(cem.url)).toBe(banner)

  await cem.end('SIGKILL')
  await bob.prints(blockWith(page, 'cem failed'))
}, 120_000)
