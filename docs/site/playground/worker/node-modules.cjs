// Shims for the Node modules that the library imports. A simulated cluster doesn't open sockets or files, so it only
// needs these functions.
/* global Buffer, crypto, MessageChannel */
const isObject = (value) => typeof value === 'object' && value !== null

const entriesOf = (value) => (value instanceof Map ? [...value] : Object.entries(value))

const isDeepStrictEqual = (one, other) => {
  if (!isObject(one) || !isObject(other)) return Object.is(one, other)
  const others = new Map(entriesOf(other))
  const hasEqual = ([key, value]) => others.has(key) && isDeepStrictEqual(value, others.get(key))
  return (
    one.constructor === other.constructor && entriesOf(one).length === others.size && entriesOf(one).every(hasEqual)
  )
}

class AsyncResource {
  runInAsyncScope(action, self, ...args) {
    return action.apply(self, args)
  }
}

/**
 * Resolves in a new task, after all pending promise callbacks. Uses a message channel because browsers delay nested
 * `setTimeout` calls by 4 ms.
 */
const nextTask = () =>
  new Promise((resolve) => {
    tasks.port1.addEventListener('message', resolve, { once: true })
    tasks.port2.postMessage(undefined)
  })

const tasks = new MessageChannel()
tasks.port1.start()

module.exports = {
  AsyncResource,
  Duplex: class {},
  // In the playground, only the handshake computes a hash, and nodes without encryption keys never use the result.
  hash: () => '',
  inspect: String,
  isDeepStrictEqual,
  // The playground uses hostnames, never IP addresses.
  isIP: () => 0,
  isIPv4: () => false,
  isIPv6: () => false,
  randomBytes: (size) => crypto.getRandomValues(Buffer.alloc(size)),
  scheduler: { yield: nextTask },
  types: {
    isArrayBuffer: (value) => value instanceof ArrayBuffer,
    isDate: (value) => value instanceof Date,
    isPromise: (value) => value instanceof Promise,
  },
}
