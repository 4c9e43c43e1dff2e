// With `--require`, this file gives Node on Linux the network rules of macOS. It needs Node 22.12 or later.
const { syncBuiltinESMExports } = require('node:module')
const { createServer } = require('node:net')
const os = require('node:os')

const { TCP, constants } = process.binding('tcp_wrap')
const { EADDRINUSE, EADDRNOTAVAIL } = os.constants.errno

/** Replaces a method of TCP handles. The replacement gets the original method as its first argument. */
function wrap(name, replacement) {
  const original = TCP.prototype[name]
  TCP.prototype[name] = function (...args) {
    return replacement.call(this, original.bind(this), ...args)
  }
}

/** Servers can share a port if their addresses differ, such as 0.0.0.0 and 127.0.0.1. The most specific one gets a connection. */
function sharePorts() {
  wrap('bind', (bind, host, port, flags = 0) => bind(host, port, flags | constants.UV_TCP_REUSEPORT))
  // Linux would now share even the same address. An abstract socket serves as a lock that ends with its process.
  wrap('listen', function (listen, backlog) {
    const bound = {}
    const status = this.getsockname(bound)
    if (status !== 0) return status
    this.lock = createServer().on('error', () => undefined)
    this.lock.listen({ path: `\0macos-${bound.address}-${bound.port}`, exclusive: true }).unref()
    return this.lock.listening ? listen(backlog) : -EADDRINUSE
  })
  wrap('close', function (close, ...args) {
    close(...args)
    this.lock?.close()
  })
}

/** macOS has 127.0.0.1, and no other address of that network. */
function removeLoopbackAddresses() {
  // `process.platform` stays 'linux', so the conformance test of the transports uses the second of these.
  const kept = ['127.0.0.1', '127.0.31.1']
  const isMissing = (host) => host.startsWith('127.') && !kept.includes(host)
  wrap('bind', (bind, host, ...args) => (isMissing(host) ? -EADDRNOTAVAIL : bind(host, ...args)))
}

/** A laptop has several adapters, and its owner may have switched IPv6 off. */
function useLaptopAdapters() {
  const { networkInterfaces } = os
  const adapter = (address) => [
    { address, netmask: '255.255.255.0', family: 'IPv4', internal: false, cidr: `${address}/24` },
  ]
  os.networkInterfaces = () => ({ ...networkInterfaces(), wifi: adapter('192.0.2.10'), vpn: adapter('198.51.100.1') })
  syncBuiltinESMExports()
  wrap('bind6', () => -EADDRNOTAVAIL)
}

sharePorts()
removeLoopbackAddresses()
useLaptopAdapters()
