// The reference of all entry points, from their doc comments: `npm run reference` writes it to dist/reference.
import { readFileSync } from 'node:fs'
import { Converter } from 'typedoc'

const { name, exports } = JSON.parse(readFileSync(new URL('package.json', import.meta.url), 'utf8'))

/** TypeDoc names a module after its folder. Users know `integrations/nestjs` as `grapevine-rx/nestjs`. */
const nameModulesAsImported = ({ converter }) =>
  converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    for (const module of project.children) {
      module.name = module.name === 'index' ? name : `${name}/${module.name.replace('integrations/', '')}`
    }
  })

/** @type {import('typedoc').TypeDocOptions} */
export default {
  entryPoints: Object.values(exports).flatMap(
    (files) => files.default?.replace(/^\.\/dist\/\w+(.*)\.c?js$/, 'src$1.ts') ?? [],
  ),
  tsconfig: 'tsconfig.build.json',
  out: 'dist/reference',
  readme: 'none',
  // The first plugin describes the types that occur in public signatures and have no export of their own.
  plugin: ['typedoc-plugin-missing-exports', nameModulesAsImported],
  internalModule: 'not exported',
  includeVersion: true,
  excludeInternal: true,
  excludeExternals: true,
  disableSources: true,
  skipErrorChecking: true, // `npm run typecheck` does that
  treatWarningsAsErrors: true,
}
