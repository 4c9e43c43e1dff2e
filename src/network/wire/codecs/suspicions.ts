import * as E from 'fp-ts/lib/Either.js'
import type { SuspicionReport } from '../../../core/protocol/message.js'
import type { WireBounds } from '../bounds.js'
import { isCount, notCount } from './count.js'
import { fault, type HandWritten, handWritten, type Read, within } from './fault.js'
import { readNames } from './names.js'
import { readLine } from './text.js'

/** `[name, generation, heartbeat, unanswered by, unreachable from]` */
export type SuspicionTuple = [
  name: string,
  generation: number,
  heartbeat: number,
  unansweredBy: readonly string[],
  unreachableFrom: readonly string[],
]

type Suspicions = readonly SuspicionReport[] | undefined

const parts = 5

const readOne = (input: unknown, maxNameBytes: number): Read<SuspicionReport> => {
  if (!Array.isArray(input) || input.length !== parts) return fault(`a suspicion of ${parts} parts`, input)
  const [, generation, heartbeat] = input as readonly unknown[]
  const name = readLine('a name', input[0], 1, maxNameBytes)
  if (E.isLeft(name)) return within(0, name.left)
  if (!isCount(generation) || generation === 0) return notCount('a generation', generation, [1])
  if (!isCount(heartbeat)) return notCount('a heartbeat', heartbeat, [2])
  const unansweredBy = readNames(input[3], maxNameBytes)
  if (E.isLeft(unansweredBy)) return within(3, unansweredBy.left)
  const unreachableFrom = readNames(input[4], maxNameBytes)
  if (E.isLeft(unreachableFrom)) return within(4, unreachableFrom.left)
  return E.right({
    name: name.right,
    generation,
    heartbeat,
    unansweredBy: unansweredBy.right,
    unreachableFrom: unreachableFrom.right,
  })
}

const read = (input: unknown, maxNameBytes: number): Read<Suspicions> => {
  if (input === undefined) return E.right(undefined)
  if (!Array.isArray(input)) return fault('suspicions', input)
  const suspicions: SuspicionReport[] = []
  for (let i = 0; i < input.length; i++) {
    const suspicion = readOne(input[i], maxNameBytes)
    if (E.isLeft(suspicion)) return within(i, suspicion.left)
    suspicions.push(suspicion.right)
  }
  return E.right(suspicions)
}

const write = (report: SuspicionReport): SuspicionTuple => {
  const { name, generation, heartbeat, unansweredBy, unreachableFrom } = report
  return [name, generation, heartbeat, unansweredBy, unreachableFrom]
}

/** Suspicions of peers, with the nodes that report them; left out where there are none. */
export const suspicionsCodec = ({ maxNameBytes }: WireBounds): HandWritten<Suspicions, SuspicionTuple[] | undefined> =>
  handWritten(
    'Suspicions',
    (input) => read(input, maxNameBytes),
    (suspicions) => suspicions?.map(write),
  )
