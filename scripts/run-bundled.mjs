// Bundles and runs a program that simulates clusters, for example:
// node scripts/run-bundled.mjs test/system/histories/main.ts --seeds 10
import { basename, dirname } from 'node:path'
import { buildSync } from 'esbuild'
import { execaNode } from 'execa'

/** Node flags tuned for simulations, which run on one core and create a lot of short-lived garbage. */
const nodeOptions = [
  '--single-threaded-gc',
  '--min-semi-space-size=64',
  '--max-semi-space-size=64',
  '--initial-old-space-size=256',
  '--no-turbo-inlining',
  '--enable-source-maps',
]

const [program, ...flags] = process.argv.slice(2)
const outfile = `node_modules/.cache/${basename(dirname(program))}.mjs`

buildSync({
  entryPoints: [program],
  bundle: true,
  platform: 'node',
  format: 'esm',
  packages: 'external',
  // Use RxJS's ESM build, because Node would otherwise load the ES5 one.
  alias: {
    'rxjs/testing': './node_modules/rxjs/dist/esm/testing/index.js',
    rxjs: './node_modules/rxjs/dist/esm/index.js',
  },
  sourcemap: true,
  logLevel: 'error',
  outfile,
})

const { exitCode, shortMessage } = await execaNode(outfile, flags, {
  nodeOptions,
  ipc: false,
  stdio: 'inherit',
  reject: false,
})
// A program that was killed, for example for running out of memory, can't report that itself.
if (exitCode === undefined) console.error(shortMessage)
process.exitCode = exitCode ?? 1
