// Loaded into the processes of the soak. For each line on its input, a process prints its heap, handles and traffic.
const { readdirSync } = require('node:fs')
const { createRequire } = require('node:module')
const { setFlagsFromString } = require('node:v8')
const { runInNewContext } = require('node:vm')

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc')

const { createGossip } = createRequire(`${process.cwd()}/`)('grapevine-rx')
const node = Object.getPrototypeOf(createGossip({ cluster: 'unused' }))
const { start } = node

node.start = function (...parameters) {
  process.stdin.unref().on('data', () => {
    collectGarbage()
    const { heapUsed, arrayBuffers } = process.memoryUsage()
    const timers = process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout')
    const { sent, received } = this.traffic
    const reading = {
      heapBytes: heapUsed + arrayBuffers,
      handles: readdirSync('/dev/fd').length + timers.length,
      bytes: (sent.bytes + received.bytes) / 2,
    }
    console.log(`probe ${JSON.stringify(reading)}`)
  })
  return start.apply(this, parameters)
}
