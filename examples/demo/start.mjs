// `npm run demo` bundles the demo with the library's source, then runs it. With a TypeScript loader, each process would
// spend most of its CPU time loading modules.
import { build, stop } from 'esbuild'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

/** Inside node_modules, so the bundle can resolve the repository's packages. */
const outdir = join(import.meta.dirname, '../../node_modules/.cache/demo')

await build({
  entryPoints: ['main.ts', 'worker.ts'].map((file) => join(import.meta.dirname, file)),
  outdir,
  outExtension: { '.js': '.mjs' },
  bundle: true,
  // Bundling RxJS and fp-ts saves loading hundreds of files. nssocket stays external because it `require`s Node
  // built-ins.
  external: ['nssocket'],
  platform: 'node',
  format: 'esm',
  target: `node${process.versions.node}`,
  logLevel: 'error',
})
await stop()
await import(pathToFileURL(join(outdir, 'main.mjs')).href)
