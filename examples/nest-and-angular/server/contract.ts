// Types shared by the web servers, the workers and the browser client.

export interface ChatMessage {
  readonly user: string
  readonly text: string
}

export type Flags = Record<string, boolean>

/** Like counts, keyed by worker name and then by room. */
export type Likes = Record<string, Record<string, number>>

export interface Statistics {
  readonly census: { readonly at: string; readonly online: number }
}

export const rooms = ['lobby', 'garden']
