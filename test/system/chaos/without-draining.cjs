// Preloaded into the processes of the chaos test's control run. It patches their nodes to skip draining, and to leave
// without waiting for pending work.
const { createRequire } = require('node:module')

const { createGossip } = createRequire(`${process.cwd()}/`)('grapevine-rx')
const node = Object.getPrototypeOf(createGossip({ cluster: 'unused' }))
const { leave } = node

node.drain = () => Promise.resolve()
node.leave = function () {
  return leave.call(this, { timeoutMs: 0 })
}
