// Bundles a program that simulates clusters, and runs it: `node scripts/run-bundled.mjs test/system/histories/main.ts --seeds 10`.
import { basename, dirname } from 'node:path'
import { buildSync } from 'esbuild'
import { execaNode } from 'execa'

/** A simulation runs on one core, and makes much short-lived garbage. */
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
  // Node would load the ES5 build of RxJS.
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
// A program that was killed, as for a lack of memory, could not say so itself.
if (exitCode === undefined) console.error(shortMessage)
process.exitCode = exitCode ?? 1
