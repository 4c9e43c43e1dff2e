import type { FactoryProvider } from '@nestjs/common'
import type { ModulesContainer } from '@nestjs/core'
import { ConfigError } from '../../gossip/index.js'

/**
 * Throws a `ConfigError` if more than one of the application's modules provides this token. Nest creates a new module
 * for each `forRoot` call, so a second call could, for example, start a second node.
 *
 * @param token A token that only this library provides. Don't use a service's token, because a test may register a mock
 * under it, and the mock would look like a second import.
 */
export const refuseSecondImport = (
  modules: ModulesContainer,
  token: FactoryProvider['provide'],
  name: string,
): void => {
  if ([...modules.values()].filter((module) => module.hasProvider(token)).length < 2) return
  throw new ConfigError(`${name} is imported more than once: it is global, so keep only the import in the root module`)
}
