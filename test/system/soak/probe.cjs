// Preloaded into each process in the soak test. For every line on stdin, it prints the process's heap size, handle
// count and traffic. It also holds a lease until the process drains, and prints a line when another process's lease
// expires.
const { readdirSync } = require('node:fs')
const { createRequire } = require('node:module')
const { clearInterval, setInterval } = require('node:timers')
const { setFlagsFromString } = require('node:v8')
const { runInNewContext } = require('node:vm')

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc')

const { createGossip } = createRequire(`${process.cwd()}/`)('grapevine-rx')
const node = Object.getPrototypeOf(createGossip({ cluster: 'unused' }))
const { start } = node

/**
 * Holds a lease with the TTL that the guides recommend for production, because the load and pod starts saturate the
 * CPU.
 */
const holdLease = (gossip) => {
  const leases = gossip.namespace('soak')
  leases.updates$.subscribe(({ kind, peer }) => {
    if (kind === 'expired') console.log(`expired lease of ${peer}`)
  })
  const renewals = setInterval(() => leases.set('lease', true, { ttlMs: 10_000 }), 3000).unref()
  gossip.status$.subscribe((status) => {
    if (status !== 'draining') return
    clearInterval(renewals)
    leases.delete('lease')
  })
}

node.start = function (...parameters) {
  holdLease(this)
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
