import { type Dependency, oldestVersions } from '../../src/lib/oldest-versions.js'

/** Returns the first release that we support, such as `15.0.0`. */
export const oldestRelease = (name: Dependency): string =>
  [...oldestVersions[name].split('.'), '0', '0'].slice(0, 3).join('.')

/** The first builds on conda-forge, which has neither Node 26.0.0 nor PostgreSQL 12.0. */
export const oldestBuilds = { Node: '26.1.0', PostgreSQL: '12.2' } as const
