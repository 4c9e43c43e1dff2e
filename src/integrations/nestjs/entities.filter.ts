import { type ArgumentsHost, Catch, HttpException, HttpStatus } from '@nestjs/common'
import { BaseExceptionFilter } from '@nestjs/core'
import { EntityError, Refusal } from '../../features/entities/index.js'

/**
 * Gives the errors of entities an HTTP status: 409 for a `Refusal`, 4xx for an invalid call, 500 for a bug, and 503 for a temporary
 * failure. The body has the `code` and `data` of a refusal, or the `code`, `isRetrySafe` and `issues` of an `EntityError`.
 *
 * @see docs/guides/nestjs-entities.md
 * @example providers: [{ provide: APP_FILTER, useClass: EntitiesExceptionFilter }]
 * @experimental
 */
@Catch(Refusal, EntityError)
export class EntitiesExceptionFilter extends BaseExceptionFilter {
  override catch(error: Refusal | EntityError, host: ArgumentsHost): void {
    // A global filter also gets the errors of GraphQL resolvers, which have no HTTP response of their own.
    if (host.getType() !== 'http') throw error
    const body = bodyOf(error)
    // Nest logs an unknown error, and answers with 500.
    super.catch(body === undefined ? error : new HttpException(body, body.statusCode, { cause: error }), host)
  }
}

/** `undefined` for a bug in the application. */
const bodyOf = (error: Refusal | EntityError) => {
  if (error instanceof Refusal)
    return { statusCode: HttpStatus.CONFLICT, code: error.code, message: error.message, data: error.data }
  const { code, message, isRetrySafe, issues } = error
  switch (code) {
    case 'INVALID_INPUT':
      return { statusCode: HttpStatus.BAD_REQUEST, code, message, isRetrySafe, issues }
    case 'KEY_REUSED':
      return { statusCode: HttpStatus.UNPROCESSABLE_ENTITY, code, message, isRetrySafe }
    case 'REPLY_DROPPED':
      return { statusCode: HttpStatus.GONE, code, message, isRetrySafe }
    case 'NO_HANDLER':
    case 'HANDLER_FAILED':
    case 'MIGRATION_FAILED':
      return undefined
    default:
      // The error's own message may name hosts or quote the database.
      return { statusCode: HttpStatus.SERVICE_UNAVAILABLE, code, message: 'Service Unavailable', isRetrySafe }
  }
}
