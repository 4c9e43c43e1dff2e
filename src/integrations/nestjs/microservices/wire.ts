/** Calls are streams of `grapevine-rx/messages`, because the caller cannot know how many values a handler returns. Events are messages. */

export const callTopic = (route: string): string => `grapevine-rx/nestjs/call/${route}`
export const eventTopic = (route: string): string => `grapevine-rx/nestjs/event/${route}`

/** One value of a call. The error of a handler travels as a value, so that the caller gets the whole object of an `RpcException`. */
export type Reply = { readonly response?: unknown } | { readonly err: unknown }
