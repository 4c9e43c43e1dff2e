/**
 * The oldest supported version of each program and package that we work with, as errors and the docs spell it. Missing
 * parts are zeros. `.ci/run oldest` tests these versions, and `test/compatibility/versions.test.ts` checks the docs,
 * `package.json` and the lock files against them.
 */
export const oldestVersions = {
  Node: '26',
  PostgreSQL: '12',
  rxjs: '7.8',
  '@angular/common': '20',
  '@angular/core': '20',
  '@nestjs/common': '11',
  '@nestjs/core': '11',
  '@nestjs/microservices': '11.1.2',
  '@nestjs/platform-socket.io': '11',
  '@nestjs/throttler': '6',
  '@nestjs/websockets': '11',
  '@opentelemetry/api': '1.3',
  '@prometheus-io/client': '0.16',
  bentocache: '1.2.1',
  'cache-manager': '7',
  cacheable: '2.5',
  'express-rate-limit': '8',
  graphql: '16.3',
  'graphql-subscriptions': '3',
  /** Older releases serve requests while a cache handler is still loading, so a new instance shows stale pages. */
  next: '16.4',
  'prom-client': '15',
  'socket.io': '4.8',
  'socket.io-adapter': '2.5.3',
} as const

export type Dependency = keyof typeof oldestVersions

/** Describes the supported versions for an error message, such as "graphql 16.3 or later". */
export const supported = (name: Dependency): string => `${name} ${oldestVersions[name]} or later`

/** Whether a version, such as `20.9.0`, is older than the oldest one that we support. */
export const isTooOld = (name: Dependency, version: string): boolean => {
  const parts = version.split('.').map((part) => parseInt(part, 10))
  const differences = oldestVersions[name].split('.').map((part, i) => (parts[i] ?? 0) - Number(part))
  return (differences.find((difference) => difference !== 0) ?? 0) < 0
}
