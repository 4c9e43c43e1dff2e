// With `--import`, lets Node run a TypeScript program and the sources. It bundles them when Node loads the program, which takes less than
// half of the CPU time that tsx needs for the single modules. For stack traces with the lines of the sources, use tsx instead.
import { readFileSync } from 'node:fs'
import { register } from 'node:module'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { isMainThread } from 'node:worker_threads'

// Node loads this module once more in the thread that runs the hooks below.
if (isMainThread) register(import.meta.url)

const root = fileURLToPath(new URL('../..', import.meta.url))
const isProgram = (url = '') => /^file:.*\.(ts|mts|mjs)$/.test(url) && !url.includes('/node_modules/')

/** This module of the sources finds its files by its own URL. */
const keepModuleUrl = {
  name: 'keep-module-url',
  setup: ({ onLoad }) =>
    onLoad({ filter: /dashboard-files\.ts$/ }, ({ path }) => ({
      contents: readFileSync(path, 'utf8').replace('import.meta.url', JSON.stringify(pathToFileURL(path))),
      loader: 'ts',
    })),
}

/** A program in a temporary folder gets the packages of the repository, too. */
export const resolve = (specifier, context, next) =>
  next(specifier, isProgram(context.parentURL) ? { ...context, parentURL: import.meta.url } : context)

export async function load(url, context, next) {
  if (!isProgram(url)) return next(url, context)
  const { build, stop } = await import('esbuild')
  const { outputFiles } = await build({
    entryPoints: [fileURLToPath(url)],
    absWorkingDir: root,
    tsconfigRaw: { extends: './tsconfig.json', compilerOptions: { verbatimModuleSyntax: false } },
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    target: `node${process.versions.node}`,
    keepNames: true,
    ignoreAnnotations: true,
    plugins: [keepModuleUrl],
    logLevel: 'silent',
    write: false,
  })
  await stop()
  return { format: 'module', source: outputFiles[0].text, shortCircuit: true }
}
