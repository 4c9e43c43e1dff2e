import { transformSync } from '@swc/core'
import { buildSync } from 'esbuild'

/** Bundles a NestJS program with the library. SWC runs first, because esbuild doesn't emit decorator metadata. */
export const buildNestProgram = (source: string, resolveDir: string, outfile: string): void => {
  const parser = { syntax: 'typescript', decorators: true } as const
  const transform = { legacyDecorator: true, decoratorMetadata: true }
  const { code } = transformSync(source, { jsc: { parser, transform, target: 'es2022' } })
  buildSync({
    stdin: { contents: code, resolveDir },
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    external: ['@nestjs/*', 'reflect-metadata', 'rxjs', 'nssocket'],
  })
}
