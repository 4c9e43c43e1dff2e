import { type ArgumentsHost, Catch, HttpException } from '@nestjs/common'
import { BaseExceptionFilter } from '@nestjs/core'
import { EntityError, Refusal } from 'grapevine-rx/entities'
import { z } from 'zod'

/** Gives a refusal, a failed call and an invalid request their HTTP status, and a message for the page. */
@Catch(Refusal, EntityError, z.ZodError)
export class ErrorsFilter extends BaseExceptionFilter {
  override catch(error: Refusal | EntityError | z.ZodError, host: ArgumentsHost): void {
    super.catch(responseTo(error), host)
  }
}

const responseTo = (error: Refusal | EntityError | z.ZodError): HttpException => {
  if (error instanceof z.ZodError) return new HttpException(z.prettifyError(error), 400)
  if (error instanceof Refusal) return new HttpException(error.message, 409)
  return new HttpException(error.message, error.code === 'INVALID_INPUT' ? 400 : 503)
}
