/*
 * `package.json` accepts every version of an optional peer dependency, because npm refuses to install alongside a
 * version outside the range, even if the application never imports that entry point. Instead, each entry point checks
 * the version when it loads. To do that, `scripts/build-plugins.mjs` routes all imports of these packages through
 * this module.
 */
import { ConfigError } from '../lib/errors.js'
import { type Dependency, supported } from '../lib/oldest-versions.js'
import { messageOf } from '../lib/show.js'

interface PeerDependency {
  readonly entryPoint: string
  /**
   * An export, or the path to a member of one, that older versions lack. We check for it instead of reading the version
   * number, because a bundle has no `package.json`.
   */
  readonly marker?: string
  readonly install: string
  /** Set for a package that has to match the application's NestJS. */
  readonly followsNest?: true
}

const nestjs = { entryPoint: 'nestjs', install: '@nestjs/common@latest @nestjs/core@latest' }

const peerDependencies = {
  // Only this NestJS package needs a marker, because the others require it to have the same major version as they do.
  '@nestjs/common': { ...nestjs, marker: 'IntrinsicException' },
  '@nestjs/core': nestjs,
  '@nestjs/microservices': {
    entryPoint: 'nestjs/microservices',
    install: '@nestjs/microservices',
    followsNest: true,
  },
  '@nestjs/platform-socket.io': {
    entryPoint: 'nestjs/socket.io',
    install: '@nestjs/platform-socket.io @nestjs/websockets',
    followsNest: true,
  },
  '@opentelemetry/api': {
    entryPoint: 'opentelemetry',
    marker: 'metrics',
    install: '@opentelemetry/api@latest',
  },
  '@prometheus-io/client': { entryPoint: 'inspector', install: '@prometheus-io/client' },
  graphql: { entryPoint: 'graphql', marker: 'getVariableValues', install: 'graphql@latest' },
  'graphql-subscriptions': {
    entryPoint: 'graphql',
    marker: 'PubSubEngine.prototype.asyncIterableIterator',
    install: 'graphql-subscriptions@latest',
  },
  'prom-client': {
    entryPoint: 'inspector',
    marker: 'openMetricsContentType',
    install: 'prom-client@latest',
  },
  'socket.io-adapter': {
    entryPoint: 'socket.io',
    marker: 'ClusterAdapter',
    install: 'socket.io@latest socket.io-adapter@latest',
  },
} satisfies Partial<Record<Dependency, PeerDependency>>

type Name = keyof typeof peerDependencies

/** Returns a package's exports. If the installed version is too old, throws a `ConfigError` saying what to install. */
export const checkVersion = (name: Name, exports: object): object => {
  const { marker }: PeerDependency = peerDependencies[name]
  const found = marker?.split('.').reduce<unknown>((parent, key) => Reflect.get(Object(parent) as object, key), exports)
  if (marker === undefined || found !== undefined) return exports
  throw unusable(name, 'the installed version is older')
}

/** Returns the error for a package that fails to load, with advice on fixing it. */
export const loadError = (name: Name, cause: unknown): ConfigError => {
  const reason = messageOf(cause).replace(/\n.*/s, '')
  const { entryPoint } = peerDependencies[name]
  if (reason.includes('require() of ES Module')) {
    const problem = `grapevine-rx/${entryPoint} can't load ${name}, because Node's support for requiring ES modules is turned off`
    return new ConfigError(`${problem}. Run Node with --require-module`, { cause })
  }
  if (!/Cannot require\(\) ES Module .* in a cycle/.test(reason))
    return unusable(name, `it could not be loaded (${reason})`, { cause })

  // This happens in Jest's ESM mode. The package is installed, so reinstalling it wouldn't help.
  const problem = `grapevine-rx/${entryPoint} can't load ${name} while it's still being imported`
  return new ConfigError(`${problem}. Preload it, for example by running Jest with --setupFiles=${name}`, { cause })
}

const unusable = (name: Name, problem: string, options?: ErrorOptions): ConfigError => {
  const { entryPoint, install, followsNest }: PeerDependency = peerDependencies[name]
  const needed = `${supported(name)}${followsNest ? ' with the same major version as @nestjs/core' : ''}`
  const message = `grapevine-rx/${entryPoint} needs ${needed}, but ${problem}. Run: npm install ${install}`
  return new ConfigError(message, options)
}
