/** Reads the chat's state, either from a web process (as a browser would) or from the database. */
import type { ClusterFeedMessage } from '../../../src/gossip/index.js'
import type { Copy, Likes, WebCopy } from './damage.js'
import type { Pod } from './deployment.js'
import { storedMap } from './stored-map.js'
import { rooms } from './users.js'

export const copyInStore = async (databaseUrl: string): Promise<Copy> => ({
  holder: 'the store',
  likes: await storedMap(databaseUrl, 'chat', 'likes'),
})

export const copyOn = async ({ name, url }: Pod): Promise<WebCopy> => {
  const query = rooms.map((room) => `topic=${room}`).join('&')
  const messages = await snapshotOf(`${url}/feed?${query}`)
  const entriesOf = (list: 'maps' | 'presence', mapName: string) =>
    new Map(messages.flatMap((message) => message[list] ?? []).flatMap((map) => (map.name === mapName ? map.set : [])))
  return {
    holder: name,
    flags: entriesOf('maps', 'flags'),
    likes: entriesOf('maps', 'likes') as Likes,
    presence: new Map(rooms.map((room) => [room, entriesOf('presence', room) as Map<string, unknown[]>])),
  }
}

/** Reads a feed's initial snapshot, which spans several messages if the state is large. */
const snapshotOf = async (url: string): Promise<ClusterFeedMessage[]> => {
  const { body } = await fetch(url, { headers: { authorization: 'Bearer reader' } })
  let text = ''
  for await (const part of body!.pipeThrough(new TextDecoderStream())) {
    text += part
    const messages = [...text.matchAll(/^data: (.*)\n/gm)].map(([, data]) => JSON.parse(data!) as ClusterFeedMessage)
    const last = messages.findIndex(({ hasMore }) => hasMore !== true)
    if (last >= 0) return messages.slice(0, last + 1)
  }
  throw new Error(`${url} has ended before its state was complete: ${text}`)
}
