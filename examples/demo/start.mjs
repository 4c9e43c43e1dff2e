// `npm run demo` bundles the demo with the sources of the library, and runs main.ts from that bundle.
// With a loader for TypeScript, each process would spend most of its CPU time on loading the sources.
import { build, stop } from 'esbuild'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

/** In this folder, the bundle finds the packages of the repository. */
const outdir = join(import.meta.dirname, '../../node_modules/.cache/demo')

await build({
  entryPoints: ['main.ts', 'worker.ts'].map((file) => join(import.meta.dirname, file)),
  outdir,
  outExtension: { '.js': '.mjs' },
  bundle: true,
  // Node would load RxJS and fp-ts from hundreds of files. nssocket must stay outside, because it requires modules of Node.
  external: ['nssocket'],
  platform: 'node',
  format: 'esm',
  target: `node${process.versions.node}`,
  logLevel: 'error',
})
await stop()
await import(pathToFileURL(join(outdir, 'main.mjs')).href)
