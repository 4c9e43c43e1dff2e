import { buildSync } from 'esbuild'
import { join } from 'node:path'
import { execaSync } from 'execa'

test('provideGossip accepts a factory, rejects a missing URL in a browser, and lets the ErrorHandler read the feed', () => {
  const { outputFiles } = buildSync({
    entryPoints: [join(__dirname, 'providers.ts')],
    bundle: true,
    format: 'esm',
    external: ['@angular/*', 'rxjs'],
    write: false,
  })
  const { stdout } = execaSync(process.execPath, ['--input-type=module'], { input: outputFiles[0]!.text })
  expect(JSON.parse(stdout)).toEqual({
    factory: 'open',
    withoutUrl: expect.stringMatching(/^ConfigError: option "url" of provideGossip must be a string/) as string,
    withoutUser: expect.stringMatching(/^ConfigError: option "headers" of provideGossip also needs "user"/) as string,
    withoutUrlOnServer: 'connecting',
    errors: ['failed while connecting'],
  })
})
