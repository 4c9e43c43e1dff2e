import * as E from 'fp-ts/lib/Either.js'
import type { IndirectProbe } from '../../../core/protocol/message.js'
import type { WireBounds } from '../bounds.js'
import { isCount, notCount } from './count.js'
import { fault, type HandWritten, handWritten, type Read, within } from './fault.js'
import { readLine } from './text.js'

/** `[name, generation, result]` */
export type IndirectProbeTuple = [name: string, generation: number, result: number]

type Probes = readonly IndirectProbe[] | undefined

const parts = 3

/** The results, by the numbers that they travel as: 0 asks for the probe. */
const results: readonly IndirectProbe['result'][] = [undefined, 'ack', 'unreachable']

const readOne = (input: unknown, maxNameBytes: number): Read<IndirectProbe> => {
  if (!Array.isArray(input) || input.length !== parts) return fault(`an indirect probe of ${parts} parts`, input)
  const [, generation, result] = input as readonly unknown[]
  const name = readLine('a name', input[0], 1, maxNameBytes)
  if (E.isLeft(name)) return within(0, name.left)
  if (!isCount(generation) || generation === 0) return notCount('a generation', generation, [1])
  if (!isCount(result) || result >= results.length) return fault('0, 1 or 2', result, [2])
  return E.right({ name: name.right, generation, result: results[result] })
}

const read = (input: unknown, maxNameBytes: number): Read<Probes> => {
  if (input === undefined) return E.right(undefined)
  if (!Array.isArray(input)) return fault('indirect probes', input)
  const probes: IndirectProbe[] = []
  for (let i = 0; i < input.length; i++) {
    const probe = readOne(input[i], maxNameBytes)
    if (E.isLeft(probe)) return within(i, probe.left)
    probes.push(probe.right)
  }
  return E.right(probes)
}

const write = ({ name, generation, result }: IndirectProbe): IndirectProbeTuple => [
  name,
  generation,
  results.indexOf(result),
]

/** Indirect probes and their results; left out where there are none. */
export const indirectProbesCodec = ({
  maxNameBytes,
}: WireBounds): HandWritten<Probes, IndirectProbeTuple[] | undefined> =>
  handWritten(
    'IndirectProbes',
    (input) => read(input, maxNameBytes),
    (probes) => probes?.map(write),
  )
