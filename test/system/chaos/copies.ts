/** Reads the state of the chat, from a web process as a browser does, and from the database. */
import type { ClusterFeedMessage } from '../../../src/gossip/index.js'
import type { Pod } from './deployment.js'
import { storedMap } from './stored-map.js'
import { rooms } from './users.js'

/** The likes that each worker has counted, by the name of the worker and then by the room. */
export type Likes = ReadonlyMap<string, Readonly<Record<string, number>>>

/** What a web process shows, or what the store has. */
export interface Copy {
  readonly holder: string
  readonly flags: ReadonlyMap<string, unknown>
  readonly likes: Likes
  /** The store has none. */
  readonly presence?: ClusterFeedMessage['presence']
}

export const copyInStore = async (databaseUrl: string): Promise<Copy> => ({
  holder: 'the store',
  flags: await storedMap(databaseUrl, 'chat', 'flags'),
  likes: await storedMap(databaseUrl, 'chat', 'likes'),
})

export const copyOn = async ({ name, url }: Pod): Promise<Copy> => {
  const query = rooms.map((room) => `topic=${room}`).join('&')
  const { maps = [], presence = [] } = await firstEventOf(`${url}/feed?${query}`)
  const entriesOf = (mapName: string) => new Map(maps.find((map) => map.name === mapName)?.set)
  return { holder: name, flags: entriesOf('flags'), likes: entriesOf('likes') as Likes, presence }
}

const firstEventOf = async (url: string): Promise<ClusterFeedMessage> => {
  const { body } = await fetch(url, { headers: { authorization: 'Bearer reader' } })
  let text = ''
  for await (const part of body!.pipeThrough(new TextDecoderStream())) {
    text += part
    const data = /^data: (.*)\n/m.exec(text)?.[1]
    if (data !== undefined) return JSON.parse(data) as ClusterFeedMessage
  }
  throw new Error(`${url} has no event: ${text}`)
}
