import { createParamDecorator, UnauthorizedException } from '@nestjs/common'
import type { IncomingMessage } from 'node:http'

/** A placeholder for real authentication: the token is just the username. */
export const userOf = (token: unknown): string | undefined =>
  typeof token === 'string' && /^[\w-]{1,30}$/.test(token) ? token : undefined

/** Injects the request's user, or responds with 401 if there isn't one. */
export const User = createParamDecorator((_, context) => {
  const { authorization } = context.switchToHttp().getRequest<IncomingMessage>().headers
  const user = userOf(authorization?.replace('Bearer ', ''))
  if (user === undefined) throw new UnauthorizedException()
  return user
})
