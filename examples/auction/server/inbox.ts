// The messages for one user. They are an entity, too, so they wait for a winner who is offline.
import type { Commands, Entities } from 'grapevine-rx/entities'

export interface Message {
  readonly key: string
  readonly text: string
}

const maxMessages = 100

const initial: readonly Message[] = []

const commands = {
  // A fault, such as a crash, can repeat the handler of an event. The key stays the same.
  add: (messages, message: Message) =>
    messages.some(({ key }) => key === message.key) ? {} : { state: [message, ...messages].slice(0, maxMessages) },
} satisfies Commands<readonly Message[]>

export const inboxRules = { initial, commands }

export type Inboxes = Entities<readonly Message[], typeof commands>
