// The types that the web processes, the workers and the page share.

export interface ChatMessage {
  readonly user: string
  readonly text: string
}

export type Flags = Record<string, boolean>

/** The likes that each worker has counted, by the name of the worker and then by the room. */
export type Likes = Record<string, Record<string, number>>

export interface Statistics {
  readonly census: { readonly at: string; readonly online: number }
}

export const rooms = ['lobby', 'garden']
