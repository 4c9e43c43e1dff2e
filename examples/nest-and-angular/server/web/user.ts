import { createParamDecorator, UnauthorizedException } from '@nestjs/common'
import type { IncomingMessage } from 'node:http'

/** Stands for your login. Here, a token is just the name of its user. */
export const userOf = (token: unknown): string | undefined =>
  typeof token === 'string' && /^[\w-]{1,30}$/.test(token) ? token : undefined

/** The user of a request. Refuses a request without one. */
export const User = createParamDecorator((_, context) => {
  const { authorization } = context.switchToHttp().getRequest<IncomingMessage>().headers
  const user = userOf(authorization?.replace('Bearer ', ''))
  if (user === undefined) throw new UnauthorizedException()
  return user
})
