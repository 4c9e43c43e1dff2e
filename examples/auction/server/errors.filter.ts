import { type ArgumentsHost, BadRequestException, Catch } from '@nestjs/common'
import { BaseExceptionFilter } from '@nestjs/core'
import { z } from 'zod'

/** Answers an invalid request with status 400, and a message for the page. */
@Catch(z.ZodError)
export class ZodErrorFilter extends BaseExceptionFilter {
  override catch(error: z.ZodError, host: ArgumentsHost): void {
    super.catch(new BadRequestException(z.prettifyError(error)), host)
  }
}
