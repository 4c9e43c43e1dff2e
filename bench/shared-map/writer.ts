// Writes a large map when it is told to, and runs until it is killed.
import { serve } from '../lib/commands.js'
import { fill, type Plan, startNode } from './library.js'

let node: Awaited<ReturnType<typeof startNode>>

const commands = {
  start: async (plan: Plan) => {
    node = await startNode(plan, [])
    return node.gossip.name
  },
  write: (plan: Plan) => fill(node.open(), plan),
}
export type Commands = typeof commands

serve(commands)
