// The first line of a map file.
import { writeFile } from 'node:fs/promises'
import * as t from 'io-ts'
import { versionOf } from '../../../gossip/for-features.js'
import { fileFormat } from '../format.js'
import type { Disk, FileWork } from './disk.js'
import { readLines } from './json-lines.js'

export const headerCodec = t.intersection([
  t.type({ format: t.literal(fileFormat.version), map: t.string, purgedUntilMs: t.number }),
  t.partial({ isPartial: t.boolean }),
])

/** Overwrites the header's `isPartial` field with spaces, so that no other byte moves. */
export const clearPartialFlag = async (path: string, disk: Disk): Promise<void> => {
  const [header] = await disk.finish(readLines(path, 0))
  if (!headerCodec.is(header?.json) || header.json.isPartial !== true) return
  const line = JSON.stringify({ ...header.json, isPartial: undefined })
  const padding = ' '.repeat(header.bytes - Buffer.byteLength(`${line}\n`))
  await writeFile(path, `${line}${padding}\n`, { flag: 'r+' })
}

/** Throws if this map can't use the file. Missing and damaged files are allowed. */
export function* checkHeader(path: string, name: string): FileWork {
  try {
    const header = (yield* readLines(path, 0))[0]?.json
    const version = versionOf(header)
    if (version !== undefined && version !== fileFormat.version)
      throw new Error(fileFormat.explain({ subject: 'it', version, consequence: 'it was left unchanged' }))
    if (headerCodec.is(header) && header.map !== name) throw new Error(`it belongs to map "${header.map}"`)
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== 'ENOENT') throw cause
  }
}
