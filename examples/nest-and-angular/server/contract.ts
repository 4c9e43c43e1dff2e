// The types that the web processes, the workers and the page share.

export interface ChatMessage {
  readonly user: string
  readonly text: string
}

export type Flags = Record<string, boolean>

export interface Statistics {
  readonly census: { readonly at: string; readonly online: number }
}

export const rooms = ['lobby', 'garden']
