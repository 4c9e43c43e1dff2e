import { farFutureMs, type Generation, generationStartMs, isFromFarFuture } from '../generation.js'
import type { Address } from '../lib/address.js'
import { BoundedMap } from '../lib/bounded-map.js'
import type { PeerName } from '../protocol/message.js'
import type { PeerGeneration } from '../state/fingerprint.js'

/** What is known of a run that ended. */
export interface EndedGeneration {
  readonly name: PeerName
  readonly address: Address
  readonly generation: Generation
  readonly heartbeat: number
}

interface Memory extends EndedGeneration {
  /** Runs that started more than a year before the next one, the latest first. */
  readonly earlier: readonly EndedGeneration[]
}

/**
 * The peers that this node has forgotten. Only a newer heartbeat brings such a peer back, and not an old digest.
 *
 * A run whose clock was far ahead must not hide later runs with a correct clock. So the run before it is remembered as well. Which
 * clock is wrong may change, because this node's own clock may be corrected.
 */
export class ForgottenPeers {
  readonly #memories: BoundedMap<PeerName, Memory>
  /** The earlier runs of peers that are known again. */
  readonly #earlier = new Map<PeerName, readonly EndedGeneration[]>()

  constructor(maxSize: number) {
    this.#memories = new BoundedMap(maxSize)
  }

  /** A peer is removed. */
  remember(peer: EndedGeneration): void {
    const { name } = peer
    const earlier = this.#earlier.get(name) ?? []
    this.#earlier.delete(name)
    this.#memories.set(name, { ...endedGenerationOf(peer), earlier })
  }

  /** A run of a peer is added. `replaced`: the run that it replaces. */
  readmit({ name, generation }: PeerGeneration, replaced: EndedGeneration | undefined): void {
    const memory = this.#memories.get(name)
    const last = replaced ?? memory
    const ended = [
      ...(last === undefined ? [] : [endedGenerationOf(last)]),
      ...(memory?.earlier ?? this.#earlier.get(name) ?? []),
    ]
    const startMs = generationStartMs(generation)
    const earlier = ended.filter((run) => startMs - generationStartMs(run.generation) > farFutureMs)
    this.#memories.delete(name)
    if (earlier.length > 0) this.#earlier.set(name, earlier)
    else this.#earlier.delete(name)
  }

  /** The forgotten run that is as new as this one or newer; `undefined` if this one is news. */
  lastKnown(
    { name, generation, heartbeat }: Omit<EndedGeneration, 'address'>,
    wallMs: number,
  ): EndedGeneration | undefined {
    const memory = this.#memories.get(name)
    if (memory === undefined) return undefined
    const isPlausible = !isFromFarFuture(generation, wallMs)
    return [memory, ...memory.earlier].find((run) => {
      if (isPlausible && isFromFarFuture(run.generation, wallMs)) return false
      return generation === run.generation ? heartbeat <= run.heartbeat : generation < run.generation
    })
  }
}

const endedGenerationOf = ({ name, address, generation, heartbeat }: EndedGeneration): EndedGeneration => ({
  name,
  address,
  generation,
  heartbeat,
})
