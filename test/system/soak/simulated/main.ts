// npm run soak: see docs/internals/how-the-library-is-tested.md.
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build, type Plugin, stop } from 'esbuild'
import { currentOrigin, writeMeasurement } from '../../../../bench/measurements/page.js'
import { commandOf, parseFlags } from './flags.js'
import { smallTables, withSmallTables } from './small-tables.js'
import type { Soak } from './soak.js'

const bundleSoak = async (): Promise<{ readonly Soak: typeof Soak }> => {
  const outfile = resolve('node_modules/.cache/soak-with-small-tables.mjs')
  const shrink: Plugin = {
    name: 'small tables',
    setup: (bundler) =>
      bundler.onLoad({ filter: /\.ts$/ }, ({ path }) => {
        const table = smallTables.find((each) => resolve(each.path) === path)
        return table && { contents: withSmallTables(table.path), loader: 'ts' }
      }),
  }
  await build({
    entryPoints: ['test/system/soak/simulated/soak.ts'],
    bundle: true,
    platform: 'node',
    format: 'esm',
    packages: 'external',
    logLevel: 'error',
    plugins: [shrink],
    outfile,
  })
  await stop()
  return (await import(pathToFileURL(outfile).href)) as { Soak: typeof Soak }
}

const flags = parseFlags(process.argv.slice(2))
const origin = flags.write ? currentOrigin() : undefined
const bundle = await bundleSoak()
const soak = new bundle.Soak(flags)

// This also runs after an uncaught error.
process.on('exit', (code) => {
  if (code !== 0) console.log(`This run has failed. To repeat it: ${commandOf(flags)}`)
})

const report = await soak.run()
console.log(`\n${report}\n`)
for (const [kind, count] of soak.problems) console.log(`Problems of the kind "${kind}": ${count}`)
if (soak.problems.size === 0) console.log('This run has passed.')
else process.exitCode = 1
if (origin !== undefined && soak.problems.size === 0)
  writeMeasurement({ name: flags.store ? 'soak-store' : 'soak', report, command: commandOf(flags), origin })
