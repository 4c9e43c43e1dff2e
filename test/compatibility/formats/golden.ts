import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Json } from '../../../src/gossip/index.js'
import type { Format } from '../../../src/gossip/node/contract/format.js'

/**
 * Loads a format's golden examples, keyed by title. They record what a node writes, and the output of every hash that
 * decides where data lives.
 *
 * Tests check that the code writes exactly these examples and can read them back. Once a version is released, you may
 * only add examples to its file, which is why there's no command to regenerate it. Any other change needs a new format
 * version and a new file.
 */
export const goldenExamples = ({ name, version }: Format): Readonly<Record<string, Json>> =>
  JSON.parse(readFileSync(join(__dirname, `${name}-v${version}.json`), 'utf8')) as Record<string, Json>
