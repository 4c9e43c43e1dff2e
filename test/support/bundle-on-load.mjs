// Pass this to `--import` to let Node run a TypeScript program against `src`. It bundles the program on load, which
// takes less than half the CPU time that tsx needs to compile modules one by one. Use tsx instead if you need stack
// traces with the original line numbers.
import { readFileSync } from 'node:fs'
import { register } from 'node:module'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { isMainThread } from 'node:worker_threads'

// Node loads this module a second time, in the thread that runs the hooks below.
if (isMainThread) register(import.meta.url)

const root = fileURLToPath(new URL('../..', import.meta.url))
const isProgram = (url = '') => /^file:.*\.(ts|mts|mjs)$/.test(url) && !url.includes('/node_modules/')

/** Preserves `import.meta.url` in dashboard-files.ts, which uses it to locate its files. */
const keepModuleUrl = {
  name: 'keep-module-url',
  setup: ({ onLoad }) =>
    onLoad({ filter: /dashboard-files\.ts$/ }, ({ path }) => ({
      contents: readFileSync(path, 'utf8').replace('import.meta.url', JSON.stringify(pathToFileURL(path))),
      loader: 'ts',
    })),
}

/** Resolves a program's imports from the repository, so that a program in a temporary folder finds our packages. */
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
