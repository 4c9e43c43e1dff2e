// Fails if code that reaches a browser uses a feature that one of our supported browsers lacks. We follow the imports
// of each browser entry point, because they share files with the server, which may use anything in Node.
import css from '@eslint/css'
import { build } from 'esbuild'
import { ESLint } from 'eslint'
import baseline from 'eslint-plugin-baseline-js'
import { globSync } from 'node:fs'
import { join } from 'node:path'
import tseslint from 'typescript-eslint'
import vueParser from 'vue-eslint-parser'

/**
 * We support the same browsers as Angular 22, which have every feature that was Baseline by 7 November 2023. The rules
 * only take whole years, so features from earlier in 2023 are allowed by name.
 */
const baselineYear = 2022

const root = join(import.meta.dirname, '..')
const find = (...patterns) => globSync(patterns, { cwd: root }).map((path) => path.replaceAll('\\', '/'))

/** Returns the project's files that end up in a bundle of these entry points. */
const sourcesOf = async (entryPoints) => {
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints,
    bundle: true,
    packages: 'external',
    external: ['*.vue', '*.css', '*.data.js'],
    platform: 'node',
    format: 'esm',
    outdir: 'unused',
    write: false,
    metafile: true,
    logLevel: 'error',
  })
  return Object.values(metafile.outputs).flatMap(({ inputs }) => Object.keys(inputs))
}

const pages = await sourcesOf([
  'src/gossip/operators/index.ts',
  'src/integrations/angular/index.ts',
  'src/integrations/inspector/dashboard/main.ts',
  'docs/site/.vitepress/theme/index.ts',
  ...find('docs/site/playground/{run,view}/*.ts').filter((path) => !path.endsWith('.data.ts')),
])
const components = find('docs/site/playground/view/*.vue')
const worker = await sourcesOf(['docs/site/playground/worker/main.ts'])
const styles = find('src/**/*.css', 'docs/site/{playground,.vitepress/theme}/**/*.css')

/** The features from 2023 that we use, which were all Baseline in time. */
const allowedFeatures = ['array-by-copy']

/** The playground's worker gets these from core-js; see its main.ts. */
const polyfilledFeatures = [
  'explicit-resource-management',
  'getorinsert',
  'is-error',
  'iterator-methods',
  'promise-withresolvers',
  'url-canparse',
]

/** Supported browsers have these too, except `accent-color`, `baseline-source` and `:has`, which only add polish. */
const allowedStyles = {
  allowAtRules: ['container'],
  allowFunctions: ['color-mix', 'fit-content'],
  allowProperties: ['accent-color', 'baseline-source', 'container-type', 'outline'],
  allowSelectors: ['has'],
}

const baselineRule = (ignoreFeatures) => {
  const detection = { includeWebApis: { preset: 'type-aware' }, includeJsBuiltins: { preset: 'type-aware' } }
  return { 'baseline-js/use-baseline': ['error', { available: baselineYear, ignoreFeatures, ...detection }] }
}

const parserOptions = { projectService: true, tsconfigRootDir: root, extraFileExtensions: ['.vue'] }

const eslint = new ESLint({
  cwd: root,
  overrideConfigFile: true,
  allowInlineConfig: false,
  overrideConfig: [
    {
      files: ['**/*.{ts,vue}'],
      plugins: { 'baseline-js': baseline },
      languageOptions: { parser: tseslint.parser, parserOptions },
    },
    { files: ['**/*.vue'], languageOptions: { parser: vueParser, parserOptions: { parser: tseslint.parser } } },
    { files: worker, rules: baselineRule([...allowedFeatures, ...polyfilledFeatures]) },
    { files: [...pages, ...components], rules: baselineRule(allowedFeatures) },
    {
      files: ['**/*.css'],
      plugins: { css },
      language: 'css/css',
      rules: { 'css/use-baseline': ['error', { available: baselineYear, ...allowedStyles }] },
    },
  ],
})

const results = await eslint.lintFiles([...new Set([...pages, ...components, ...worker, ...styles])])
if (results.some(({ messages }) => messages.length > 0)) {
  console.error(await (await eslint.loadFormatter()).format(results))
  console.error('Use an older feature, or allow this one here if every browser in docs/reference/platforms.md has it.')
  process.exitCode = 1
} else console.log(`${results.length} files use only features of the supported browsers`)
