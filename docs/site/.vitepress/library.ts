// Bundles the playground's worker from src, so the playground runs the library code from the same commit.
import { build } from 'esbuild'
import { join } from 'node:path'
import { cacheDir, root } from './pages.js'

const worker = join(root, 'docs/site/playground/worker')

export const bundleLibrary = async (): Promise<void> => {
  const shared = { bundle: true, tsconfig: join(root, 'tsconfig.json'), logLevel: 'error' } as const
  await build({
    ...shared,
    entryPoints: [join(worker, 'main.ts')],
    outfile: join(cacheDir, 'worker.js'),
    target: 'es2022',
    minify: true,
    inject: [join(worker, 'node-globals.js')],
    plugins: [
      {
        name: 'node-modules',
        setup: (bundler) =>
          bundler.onResolve({ filter: /^node:|^nssocket/ }, () => ({ path: join(worker, 'node-modules.cjs') })),
      },
    ],
  })
  await build({
    ...shared,
    entryPoints: [join(worker, 'opening-frame.ts')],
    outfile: join(cacheDir, 'opening-frame.cjs'),
    platform: 'node',
    packages: 'external',
  })
}
