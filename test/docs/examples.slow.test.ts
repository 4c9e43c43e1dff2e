import { join } from 'node:path'
import { sourceFlags } from '../support/node-flags.js'
import { startNode } from '../support/processes.js'

const root = join(__dirname, '../..')

/** The expected output of each example. Nothing here checks timing, because the machine may be slow. */
const said: Record<string, readonly RegExp[]> = {
  quickstart: [/^ada: bob joined$/m, /^bob: ada's load is 0\.3$/m, /^bob: ada left$/m],
  'io-ts-and-fp-ts': [
    /^right: (\S+Z)$[^]*^depot: order-7 was shipped at \1$/m,
    /^left: "seven" is not a valid order id$/m,
    /^rejected: .*"parcel" from peer depot/m,
  ],
  'filtering-updates': [
    /^role of web: none -> api$/m,
    /^role of mill: batch -> done$/m,
    /^alarm: \w+ is at \d+ %$/m,
    /^load updates so far: mill \d, web \d$/m,
  ],
  'stream-as-writer': [
    /^writer: rejected: .*load/m,
    /^reader: load 1$/m,
    /^reader: the stream has completed, .*: 1$/m,
    /^(?![^]*load 0\.9)/, // overwritten before it could be sent
  ],
  grapevine1: [
    /^peer-1: updater set somekey to "somevalue"$/m,
    /^peer-20: updater expired lease$/m,
    /^20 of 20 hold somekey, 0 of 20 hold the lease\.$/m,
  ],
  sharding: [/^cem: \w+ holds tea, milk, honey$/m, /^bob owned (\d\d) of 120 carts; \1 have a new owner$/m],
  'cache-invalidation': [
    /^cache-manager: del, mdel, clear, a missed deletion$/m,
    /^NestJS: del, mdel, clear, a missed deletion$/m,
    /^cacheable: delete, deleteMany, take, takeMany, clear, invalidateTag, invalidateTags, a missed deletion$/m,
    /^bentocache: delete, deleteMany, pull, expire, clear, deleteByTag, a missed deletion$/m,
    /^a namespace of bentocache: delete, deleteMany, pull, expire, clear, deleteByTag, a missed deletion$/m,
  ],
}

test.concurrent.each(Object.entries(said))(
  'the %s example prints the expected output and exits cleanly',
  async (name, lines) => {
    const example = startNode([...sourceFlags, join('examples', `${name}.ts`)], { cwd: root, timeout: 150_000 })
    const { exitCode } = await example.exited
    for (const line of lines) expect(example.output).toMatch(line)
    expect(exitCode).toBe(0)
  },
  180_000,
)
