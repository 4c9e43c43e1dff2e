#!/usr/bin/env bash
# In Bun on Linux, a datagram to a closed port makes the next send of that socket fail, although it goes to an open port.
#
# Expected: as in Node, a socket that is not connected gets no error for a closed port, and the second datagram arrives.
# Observed: the second send fails with ECONNREFUSED, the error names the open port, and that datagram never arrives.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{ "private": true, "type": "module" }' > package.json
npm install --silent --no-audit --no-fund bun@1.5.0
cat > send.js <<'JS'
import { createSocket } from 'node:dgram'
import { on, once } from 'node:events'

const listen = async () => {
  const socket = createSocket('udp4')
  await once(socket.bind(0, '127.0.0.1'), 'listening')
  return { socket, port: socket.address().port }
}
const [sender, open, closed] = [await listen(), await listen(), await listen()]
await new Promise((resolve) => closed.socket.close(resolve))

const messages = on(open.socket, 'message', { signal: AbortSignal.timeout(10_000) })
const send = (text, { port }) =>
  new Promise((resolve) => sender.socket.send(text, port, '127.0.0.1', (error) => resolve(error?.code ?? 'sent')))
const results = await Promise.all([send('first', closed), send('second', open), send('third', open)])
const arrived = []
for await (const [message] of messages) {
  arrived.push(String(message))
  if (arrived.includes('third')) break
}
console.log(`${results.join(', ')}; arrived: ${arrived.join(', ')}`)
process.exit(0)
JS
in_node=$(node send.js)
in_bun=$(node_modules/.bin/bun send.js)
echo "Node $(node --version): $in_node"
echo "Bun $(node_modules/.bin/bun --version): $in_bun"
[[ $in_node == 'sent, sent, sent; arrived: second, third' && $in_bun == 'sent, ECONNREFUSED, sent; arrived: third' ]]
