import type { GossipNode } from '../../../../src/gossip/core/node.js'
import { type Checker, only } from './step.js'

/** A process, and whether another process with the same name took a step while it was running. */
interface Runner {
  readonly node: GossipNode
  hadRival: boolean
}

/** Checks that a node only gives up its name if another process with that name ran at the same time. */
export const noFalseNameConflicts = (): Checker => {
  const byName = new Map<string, Runner[]>()
  return ({ node, effects }) => {
    const { name } = node.own
    const runners = byName.get(name) ?? []
    byName.set(name, runners)
    let runner = runners.find((one) => one.node === node)
    if (runner === undefined) {
      runner = { node, hadRival: false }
      runners.push(runner)
    }
    for (const other of runners) if (other !== runner) other.hadRival = true
    const yields = only(effects, 'yielded').length > 0
    return yields && !runner.hadRival ? `${name} yielded its name, and nobody else has it` : undefined
  }
}
