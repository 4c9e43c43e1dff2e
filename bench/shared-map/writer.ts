// A child process that writes a large map on request, then runs until it's killed.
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
