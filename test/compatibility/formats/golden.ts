import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Json } from '../../../src/gossip/index.js'
import type { Format } from '../../../src/gossip/node/contract/format.js'

/**
 * The golden examples of a format, by their titles: what a node writes, and the results of each hash that decides where something lives.
 *
 * A test checks that the code writes exactly these, and that it reads them. Once a version is released, its file only gains examples.
 * So no command regenerates it: any other change needs a new version, and with it a new file.
 */
export const goldenExamples = ({ name, version }: Format): Readonly<Record<string, Json>> =>
  JSON.parse(readFileSync(join(__dirname, `${name}-v${version}.json`), 'utf8')) as Record<string, Json>
