// Loaded into the processes of the soak. For each line on its input, a process prints its heap, handles and traffic.
// It also holds a lease until it drains, and prints the leases of others that expire.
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

/** The expiry is the one that the guides advise for production, because the load and the starts of pods use up the CPU. */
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
