// Pass this to `--import` to let Node run a TypeScript program against `src`. It bundles the program on load, which
// takes less than half the CPU time that tsx needs to compile modules one by one. Use tsx instead if you need stack
// traces with the original line numbers.
import { registerHooks } from 'node:module'
import { fileURLToPath } from 'node:url'

// Otherwise, esbuild would leave a thread and a process running beside the program.
process.env.ESBUILD_WORKER_THREADS = '0'
const { buildSync } = await import('esbuild')

const root = new URL('../..', import.meta.url)
const isProgram = (url = '') => /^file:.*\.(ts|mts|mjs)$/.test(url) && !url.includes('/node_modules/')

/**
 * Restores `import.meta.url` in dashboard-files.ts, which uses it to locate its files. esbuild starts each module with
 * a comment that holds its path.
 */
const keepModuleUrl = (bundle) =>
  bundle.replace(/^\/\/ (\S+dashboard-files\.ts)\n(?:(?!\/\/ ).*\n)*/gm, (code, path) =>
    code.replace('import.meta.url', () => JSON.stringify(new URL(path, root))),
  )

/** Resolves a program's imports from the repository, so that a program in a temporary folder finds our packages. */
const resolve = (specifier, context, next) =>
  next(specifier, isProgram(context.parentURL) ? { ...context, parentURL: import.meta.url } : context)

function load(url, context, next) {
  if (!isProgram(url)) return next(url, context)
  const { outputFiles } = buildSync({
    entryPoints: [fileURLToPath(url)],
    absWorkingDir: fileURLToPath(root),
    tsconfigRaw: { extends: './tsconfig.json', compilerOptions: { verbatimModuleSyntax: false } },
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    target: `node${process.versions.node}`,
    keepNames: true,
    ignoreAnnotations: true,
    logLevel: 'silent',
    write: false,
  })
  return { format: 'module', source: keepModuleUrl(outputFiles[0].text), shortCircuit: true }
}

registerHooks({ resolve, load })
