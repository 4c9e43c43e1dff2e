// Preload this file with `--require` to make Node on Linux follow macOS's networking rules.
const { syncBuiltinESMExports } = require('node:module')
const { createServer } = require('node:net')
const os = require('node:os')

const { TCP, constants } = process.binding('tcp_wrap')
const { EADDRINUSE, EADDRNOTAVAIL } = os.constants.errno

/** Patches a method on TCP handles. The replacement receives the original method as its first argument. */
function wrap(name, replacement) {
  const original = TCP.prototype[name]
  TCP.prototype[name] = function (...args) {
    return replacement.call(this, original.bind(this), ...args)
  }
}

/**
 * Lets servers share a port if their addresses differ, such as 0.0.0.0 and 127.0.0.1. Connections go to the most
 * specific address.
 */
function sharePorts() {
  wrap('bind', (bind, host, port, flags = 0) => bind(host, port, flags | constants.UV_TCP_REUSEPORT))
  // With that flag, Linux would even let servers share the same address. Prevent that with an abstract socket, which
  // acts as a lock and is released when its process exits.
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

/** Makes binding to other 127.x.x.x addresses fail, because macOS only has 127.0.0.1. */
function removeLoopbackAddresses() {
  // Keep 127.0.31.1 too. The transport conformance test uses it, because `process.platform` is still 'linux'.
  const kept = ['127.0.0.1', '127.0.31.1']
  const isMissing = (host) => host.startsWith('127.') && !kept.includes(host)
  wrap('bind', (bind, host, ...args) => (isMissing(host) ? -EADDRNOTAVAIL : bind(host, ...args)))
}

/** Simulates a laptop with several network adapters and IPv6 disabled. */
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
