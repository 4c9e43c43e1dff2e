// Builds the grapevine-rx/inspector dashboard into dist/dashboard.
//
// Angular templates are compiled ahead of time, so the page doesn't need the compiler. That keeps it smaller and lets
// its Content-Security-Policy forbid `eval`. The files are stored gzipped, which is how the inspector serves them.
import { build } from 'esbuild'
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'

const maxBytes = 200_000

const root = join(dirname(fileURLToPath(import.meta.url)), '..')
const folder = 'integrations/inspector/dashboard'
const outDir = join(root, 'dist/dashboard')

/** Creates an esbuild plugin that runs Angular's linker, because Angular's packages ship only partially compiled. */
const linkAngular = async () => {
  const compiler = import.meta.resolve('@angular/compiler-cli/linker/babel')
  const { default: linker } = await import(compiler)
  const { transformAsync } = createRequire(compiler)('@babel/core')
  return {
    name: 'link-angular',
    setup: ({ onLoad }) => {
      onLoad({ filter: /[\\/]@angular[\\/].*\.mjs$/ }, async ({ path }) => {
        const options = { filename: path, plugins: [linker], compact: false, configFile: false, babelrc: false }
        const { code } = await transformAsync(readFileSync(path, 'utf8'), options)
        return { contents: code }
      })
    },
  }
}

/** The build's output: the gzipped files by name, and the paths of the sources that went into them. */
export const dashboard = { files: {}, sources: [] }

const compiled = mkdtempSync(join(tmpdir(), 'grapevine-rx-dashboard-'))
try {
  const ngc = join(dirname(fileURLToPath(import.meta.resolve('@angular/compiler-cli'))), 'src/bin/ngc.js')
  const project = join(root, 'src', folder, 'tsconfig.json')
  execFileSync(process.execPath, [ngc, '--project', project, '--outDir', compiled], { stdio: 'inherit' })
  const { outputFiles, metafile } = await build({
    entryPoints: [join(compiled, folder, 'main.js')],
    nodePaths: [join(root, 'node_modules')],
    bundle: true,
    minify: true,
    write: false,
    metafile: true,
    format: 'esm',
    target: 'es2022',
    define: { ngDevMode: 'false', ngJitMode: 'false' },
    plugins: [await linkAngular()],
    logLevel: 'warning',
  })
  const [{ inputs }] = Object.values(metafile.outputs)
  dashboard.sources = Object.keys(inputs).map((file) => resolve(file))
  const files = {
    'index.html': readFileSync(join(root, 'src', folder, 'index.html')),
    'style.css': readFileSync(join(root, 'src', folder, 'style.css')),
    'main.js': outputFiles[0].contents,
  }
  mkdirSync(outDir, { recursive: true })
  let bytes = 0
  for (const [name, contents] of Object.entries(files)) {
    const compressed = gzipSync(contents, { level: 9 })
    bytes += compressed.length
    dashboard.files[name] = compressed
    writeFileSync(join(outDir, `${name}.gz`), compressed)
  }
  console.log(`dashboard: ${(bytes / 1000).toFixed(0)} kB compressed`)
  if (bytes > maxBytes)
    throw new Error(`the dashboard is too large (${bytes} bytes, limit ${maxBytes}); shrink it or raise maxBytes`)
} finally {
  rmSync(compiled, { recursive: true, force: true })
}
