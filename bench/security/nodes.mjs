// One process with some nodes of a cluster at rest. It answers each IPC message with its CPU time and traffic so far.
import { createCipheriv, createDecipheriv, createSecretKey, randomBytes } from 'node:crypto'
import { createGossip, nssocketTransport, udpTransport } from 'grapevine-rx'

const { protocol, hosts, port, seeds, keys, tls, isCipherOnly } = JSON.parse(process.argv[2])
const traffic = { messages: 0, bytes: 0 }

// The lower bound: plain traffic, plus the calls of node:crypto that AES-GCM needs for each message. The results go nowhere.
const [secret, nonce] = [createSecretKey(randomBytes(32)), randomBytes(12)]
const encrypt = (text) => {
  const cipher = createCipheriv('aes-256-gcm', secret, nonce)
  const bytes = cipher.update(text)
  cipher.final()
  return { bytes, tag: cipher.getAuthTag() }
}
const decrypt = ({ bytes, tag }) => {
  const decipher = createDecipheriv('aes-256-gcm', secret, nonce).setAuthTag(tag)
  decipher.update(bytes)
  decipher.final()
}
let encrypted = encrypt('')

/** Over TCP text travels as `["grapevine",…]` with a line break, and bytes follow a mark and their length. */
const frameBytes = (encoded) => (protocol === 'UDP' ? 0 : typeof encoded === 'string' ? 15 : 5)

const counting = (codec) => ({
  ...codec,
  encode: (message) => {
    const encoded = codec.encode(message)
    traffic.messages += 1
    traffic.bytes += encoded.length + frameBytes(encoded)
    if (isCipherOnly) encrypted = encrypt(encoded)
    return encoded
  },
  decode: (data) => {
    if (isCipherOnly) decrypt(encrypted)
    return codec.decode(data)
  },
})

const nodes = hosts.map((host) => {
  const inner = protocol === 'UDP' ? udpTransport() : nssocketTransport({ tls })
  const transport = { ...inner, listen: (codec, bind) => inner.listen(counting(codec), bind) }
  const name = tls === undefined ? undefined : `node:${host.split('.').at(-1)}`
  return createGossip(
    { cluster: 'bench', name, host, port, seeds, encryptionKeys: keys, limits: { maxMessageBytes: 60_000 } },
    { transport },
  )
})
process.on('disconnect', () => process.exit())
process.on('message', () => {
  const { user, system } = process.cpuUsage()
  process.send({ ...traffic, cpuMs: (user + system) / 1000, peers: nodes[0].peers.size })
})
await Promise.all(nodes.map((node) => node.start()))
