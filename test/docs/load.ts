import { transformSync } from '@swc/core'
import { compileFunction } from 'node:vm'

/** Runs a TypeScript module with the given imports and globals, and returns its exports. */
export const load = (
  source: string,
  imports: Record<string, unknown>,
  globals: Record<string, unknown> = {},
): unknown => {
  const { code } = transformSync(source, {
    jsc: { parser: { syntax: 'typescript', decorators: true }, target: 'es2022' },
    module: { type: 'commonjs' },
  })
  const scope = { ...globals, exports: {}, require: (name: string) => imports[name] }
  Reflect.apply(compileFunction(code, Object.keys(scope)), undefined, Object.values(scope))
  return scope.exports
}
