// Compiles the benchmarks and sources to plain JavaScript before running them, so that no loader affects the
// measurements.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { buildSync } from 'esbuild'

const cache = resolve('node_modules/.cache/grapevine-rx-bench')
mkdirSync(cache, { recursive: true })
const outdir = mkdtempSync(join(cache, 'run-'))

// Exit explicitly on a signal, because the benchmarks clean up in `exit` listeners, which wouldn't run otherwise.
process.on('SIGINT', () => process.exit(130))
process.on('SIGTERM', () => process.exit(143))
process.on('exit', () => rmSync(outdir, { recursive: true, force: true }))

writeFileSync(join(outdir, 'package.json'), '{"type":"module"}\n')
buildSync({
  entryPoints: ['bench/**/*.ts', 'src/**/*.ts', 'test/**/certificates.ts', 'test/support/*.ts'],
  outdir,
  target: 'node26',
})
const { main } = await import(pathToFileURL(join(outdir, 'bench/main.js')).href)
await main(process.argv.slice(2))
