import type { FactoryProvider } from '@nestjs/common'
import type { ModulesContainer } from '@nestjs/core'
import { ConfigError } from '../../gossip/index.js'

/**
 * Throws a `ConfigError` if several modules of the application provide this token. Nest creates a module for each call of `forRoot`, so
 * a second call would start a second node, for example.
 *
 * @param token A token that only this library provides, because a test may provide a mock of a service.
 */
export const refuseSecondImport = (
  modules: ModulesContainer,
  token: FactoryProvider['provide'],
  name: string,
): void => {
  if ([...modules.values()].filter((module) => module.hasProvider(token)).length < 2) return
  throw new ConfigError(`${name} is imported more than once: it is global, so keep only the import in the root module`)
}
