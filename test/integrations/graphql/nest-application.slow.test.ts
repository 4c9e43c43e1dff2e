import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buildSync } from 'esbuild'
import { install } from '../../support/install.js'
import { runNode } from '../../support/processes.js'

const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-graphql-'))
afterAll(() => rmSync(folder, { recursive: true }))

test('with @nestjs/graphql, graphql-ws, graphql-sse and Yoga clients receive Dates and the MISSED_EVENTS code', async () => {
  const outfile = join(folder, 'application.mjs')
  install('nestjs-graphql', folder)
  buildSync({
    entryPoints: [join(__dirname, 'nest-application.mjs')],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    external: ['@nestjs/*', 'reflect-metadata', 'rxjs', 'nssocket', 'ws', 'graphql*'],
  })
  const { stdout } = await runNode([outfile])
  const seen = [{ createdAt: '1970-01-01T00:00:00.000Z' }, { code: 'MISSED_EVENTS' }]
  expect(JSON.parse(stdout)).toEqual(
    ['graphql-ws', 'graphql-sse', 'Yoga'].flatMap((server) =>
      ['posted', 'unwrapped'].map((field) => ({ server, field, seen })),
    ),
  )
}, 300_000)
