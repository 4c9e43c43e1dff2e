import { createRequire } from 'node:module'
import js from '@eslint/js'
import { defineConfig } from 'eslint/config'
import rxjsX from 'eslint-plugin-rxjs-x'
import tseslint from 'typescript-eslint'
import { legibility } from './scripts/legibility-rules.js'
import { exemptFiles } from './scripts/lint-exemptions.js'

// Import paths that work in bundlers and tests but fail, or are private, in Node ESM.
const brittleImports = [
  {
    regex: '^fp-ts/(?!lib/.*\\.js$)',
    message: "Import 'fp-ts/lib/Module.js' or 'fp-ts': other paths fail in Node ESM.",
  },
  { regex: '^io-ts/', message: "Import from 'io-ts': its submodules fail in Node ESM or are experimental." },
  { regex: '^rxjs/(internal|operators)', message: "Import from 'rxjs'." },
  { regex: '^grapevine-rx', message: 'Files in src must not import the package by name. Use a relative path.' },
]

const notInCore = 'The core must be deterministic. Take time and randomness as arguments, and return effects as values.'

// These RxJS functions use real timers and the real clock unless they're given a scheduler.
const timed =
  /^(timer|interval|delay|timeout|timestamp|timeInterval|(audit|buffer|debounce|sample|throttle|window)Time)$/
const schedulerArgument = 'Identifier.arguments[name="scheduler"]'
const schedulerProperty = 'ObjectExpression:has(> Property[key.name="scheduler"])'
const impureSyntax = [
  { selector: 'ImportExpression', message: notInCore },
  {
    selector: `CallExpression[callee.name=${timed}]:not(:has(> ${schedulerArgument}), :has(> ${schedulerProperty}))`,
    message: "This uses real time by default. Pass the node's `scheduler`.",
  },
  { selector: 'ImportSpecifier[imported.name=/^(async|asap|queue|animationFrame)Scheduler$/]', message: notInCore },
]
const subscription = {
  selector: 'MemberExpression[property.name="subscribe"]',
  message: 'Subscribing here bypasses the error handler in node.ts. Return the stream instead.',
}

// Load this parser on first use, because it's in scripts/extras/site, which `.ci/run quick` doesn't install.
const vueParser = {
  meta: { name: 'vue-eslint-parser' },
  parseForESLint: (code, options) => createRequire(import.meta.url)('vue-eslint-parser').parseForESLint(code, options),
}

export default defineConfig(
  {
    ignores: [
      '**/dist/',
      'coverage/',
      '**/.angular/',
      'docs/site/.vitepress/{cache,.temp}/',
      'docs/site/.vitepress/*.timestamp-*',
      'docs/api/',
      ...exemptFiles,
    ],
  },
  { linterOptions: { reportUnusedDisableDirectives: 'error' } },
  js.configs.recommended,
  {
    name: 'one state change per statement',
    plugins: { legibility },
    rules: {
      'legibility/no-nested-assignment': 'error',
      'legibility/no-comma-operator': 'error',
      'legibility/no-parallel-assignment': 'error',
    },
  },

  {
    name: 'typescript',
    files: ['**/*.{ts,cts,mts}'],
    extends: [tseslint.configs.strictTypeChecked, rxjsX.configs.strict],
    languageOptions: { parserOptions: { projectService: true, tsconfigRootDir: import.meta.dirname } },
    rules: {
      '@typescript-eslint/consistent-type-imports': ['error', { fixStyle: 'inline-type-imports' }],
      '@typescript-eslint/no-confusing-void-expression': [
        'error',
        { ignoreArrowShorthand: true, ignoreVoidReturningFunctions: true },
      ],
      '@typescript-eslint/no-unnecessary-condition': [
        'error',
        { allowConstantLoopConditions: 'only-allowed-literals' },
      ],
      // We annotate types even where TypeScript could infer them.
      '@typescript-eslint/no-unnecessary-type-annotations': 'off',
      // We handle and test input that the types rule out, because JavaScript callers can pass anything.
      '@typescript-eslint/no-unsafe-never': 'off',
      '@typescript-eslint/no-unused-vars': ['error', { argsIgnorePattern: '^_', varsIgnorePattern: '^_' }],
      '@typescript-eslint/restrict-template-expressions': ['error', { allowNumber: true, allowBoolean: true }],
      '@typescript-eslint/switch-exhaustiveness-check': ['error', { considerDefaultExhaustiveForUnions: true }],
      // The `$` suffix is reserved for Observables. Subjects don't get it, because they're a stream's private write end.
      // Functions and methods that return an Observable may be named either way: `gossipRounds()`, `values$()`.
      'rxjs-x/finnish': [
        'error',
        {
          functions: false,
          methods: false,
          objects: false,
          parameters: true,
          properties: true,
          variables: true,
          strict: true,
          types: { '^Subject$': false },
          // Exempt RxJS's usual names for callbacks that return an Observable, and options that accept a value or a stream.
          names: {
            '^(create|factory|handler|project|selector|keys|tls|credentials|seeds|seedSource|hot|cold)$': false,
            '^(allow|closeServer|headers|lookup|useFactory)$': false,
          },
        },
      ],
    },
  },

  {
    name: 'Vue components',
    files: ['**/*.vue'],
    extends: [tseslint.configs.strict],
    languageOptions: { parser: vueParser, parserOptions: { parser: tseslint.parser } },
    rules: { 'no-undef': 'off' }, // vue-tsc checks names and types
  },

  {
    name: 'sources',
    files: ['src/**/*.ts'],
    rules: {
      'legibility/class-comment': 'error',
      'no-console': 'error',
      'no-restricted-imports': ['error', { patterns: brittleImports }],
    },
  },
  {
    name: 'features and integrations',
    files: [
      'src/features/{jobs,messages,rate-limit,shared-map,storage}/**/*.ts',
      'src/integrations/{gossiper,graphql,inspector,metrics,next,opentelemetry,socket.io}/**/*.ts',
    ],
    // A node's streams never error.
    rules: { 'rxjs-x/no-ignored-error': 'off' },
  },
  {
    name: 'OpenTelemetry',
    files: ['src/integrations/opentelemetry/**/*.ts'],
    // OpenTelemetry has its own `Observable` type, which is unrelated to RxJS's.
    rules: { 'rxjs-x/finnish': 'off' },
  },
  {
    name: 'public stream consumers',
    files: [
      'src/integrations/nestjs/**/*.ts',
      'src/integrations/angular/**/*.ts',
      'src/tools/cli/**/*.ts',
      'src/integrations/inspector/dashboard/**/*.ts',
      'docs/site/playground/**/*.ts',
    ],
    rules: {
      // A node's streams never error, and neither do streams that reconnect.
      'rxjs-x/no-ignored-error': 'off',
      // Module classes often have nothing but a decorator and static methods.
      '@typescript-eslint/no-extraneous-class': ['error', { allowWithDecorator: true }],
    },
  },
  {
    name: 'NestJS declares its plain options as a class',
    files: [
      'test/integrations/nestjs/**/*.ts',
      'test/integrations/opentelemetry/traced-process.ts',
      'examples/fleet/server/src/main.ts',
      'examples/nest-and-angular/server/**/*.ts',
      'bench/messages/nestjs-peer.ts',
      'bench/restart/programs/nest-*.ts',
    ],
    rules: { '@typescript-eslint/no-unsafe-class-instance-assignment': 'off' },
  },
  {
    name: 'NestJS injects by type, so it needs those imports at runtime',
    files: ['examples/fleet/server/**/*.{controller,service}.ts'],
    rules: { '@typescript-eslint/consistent-type-imports': 'off' },
  },
  {
    name: 'one source of randomness',
    files: ['src/**/*.ts'],
    ignores: ['src/lib/random.ts'],
    rules: {
      'no-restricted-properties': [
        'error',
        {
          object: 'Math',
          property: 'random',
          message: 'Only src/lib/random.ts may use Math.random. Use the injected generator.',
        },
        {
          object: 'Promise',
          property: 'try',
          message: "Angular 20's zone.js replaces Promise with one that lacks it.",
        },
      ],
    },
  },
  {
    name: 'pure core',
    files: ['src/gossip/core/**/*.ts', 'src/lib/pure/**/*.ts'],
    rules: {
      'no-restricted-imports': [
        'error',
        {
          patterns: [
            {
              regex: '^(?!\\.{1,2}/|rxjs$|fp-ts$|fp-ts/lib/)',
              message: 'The core may only import relative paths, RxJS and fp-ts.',
            },
            ...brittleImports,
          ],
        },
      ],
      'no-restricted-globals': [
        'error',
        ...[
          'Date',
          'performance',
          'setTimeout',
          'setInterval',
          'setImmediate',
          'queueMicrotask',
          'process',
          'console',
          'crypto',
          'globalThis',
        ].map((name) => ({ name, message: notInCore })),
      ],
      'no-restricted-syntax': ['error', ...impureSyntax, subscription],
      // Many streams run while a condition on the state holds, so their `takeWhile` doesn't need the emitted value.
      'rxjs-x/no-ignored-takewhile-value': 'off',
      // These operators are safe after `takeUntil`, because they don't subscribe to anything that could outlive it.
      'rxjs-x/no-unsafe-takeuntil': [
        'error',
        { allow: ['endWith', 'filter', 'finalize', 'ignoreElements', 'map', 'throwIfEmpty'] },
      ],
    },
  },
  {
    name: 'functions that return streams',
    files: ['src/gossip/{core,protocol}/**/*.ts', 'src/lib/pure/**/*.ts'],
    // The rule mistakes a `const` function that returns a stream, such as `gossipRounds`, for a stream.
    rules: { 'rxjs-x/finnish': 'off' },
  },
  {
    name: 'core files that may subscribe',
    // node.ts subscribes to the core's streams and handles their errors. `KeyedSubject` and the operators only pass the
    // caller's subscriber on to a source, so errors still reach that handler.
    files: ['src/gossip/core/node.ts', 'src/lib/pure/{keyed-subject,operators}.ts'],
    rules: { 'no-restricted-syntax': ['error', ...impureSyntax] },
  },

  {
    name: 'tests, examples, benchmarks',
    files: ['test/**/*.ts', 'docs/site/test/*.ts', 'examples/**/*.ts', 'bench/**/*.ts'],
    rules: {
      '@typescript-eslint/no-empty-function': 'off',
      '@typescript-eslint/no-non-null-assertion': 'off',
      '@typescript-eslint/require-await': 'off',
      '@typescript-eslint/unbound-method': 'off',
      'rxjs-x/no-ignored-error': 'off',
      // NestJS modules are often empty classes with just a decorator.
      '@typescript-eslint/no-extraneous-class': ['error', { allowWithDecorator: true }],
    },
  },
  {
    name: 'one way to start processes',
    files: ['{test,bench,docs/site/test}/**/*.{ts,js,mjs}'],
    rules: {
      'no-restricted-imports': [
        'error',
        { patterns: [{ regex: '^(node:)?child_process$', message: 'Use test/support/processes.ts or execa.' }] },
      ],
    },
  },
  {
    name: 'tests',
    files: ['test/**/*.ts'],
    rules: {
      // Marble tests align variables such as `beats` and `expected` in columns.
      'rxjs-x/finnish': 'off',
      'rxjs-x/no-floating-observables': 'off',
      // A stream that completes too early should fail the test.
      'rxjs-x/no-ignored-default-value': 'off',
      // Type-level tests use bare expressions with `@ts-expect-error`.
      '@typescript-eslint/no-unused-expressions': 'off',
    },
  },

  {
    name: 'scripts and configuration',
    files: ['**/*.{js,mjs,cjs}'],
    languageOptions: {
      globals: { console: 'readonly', process: 'readonly', module: 'writable', URL: 'readonly', jest: 'readonly' },
    },
  },
)
