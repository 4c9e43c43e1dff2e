#!/usr/bin/env bash
# In Deno on Linux, a connected socket of node:dgram does not learn that its remote port is closed.
#
# Expected: as in Node, the socket emits an error with the code ECONNREFUSED after a datagram to a closed port.
# Observed: no error within three seconds, although the socket sends a datagram every 100 ms.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{ "private": true, "type": "module" }' > package.json
npm install --silent --no-audit --no-fund deno@2.9.6
cat > connect.js <<'JS'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import process from 'node:process'

const closed = createSocket('udp4')
await once(closed.bind(0, '127.0.0.1'), 'listening')
const { port } = closed.address()
await new Promise((resolve) => closed.close(resolve))

const end = (result) => {
  console.log(result)
  process.exit(0)
}
const socket = createSocket('udp4').on('error', ({ code }) => end(code))
socket.connect(port, '127.0.0.1', () => {
  setInterval(() => socket.send('anybody?', (error) => error && end(error.code)), 100)
  setTimeout(() => end('no error'), 3000)
})
JS
in_node=$(node connect.js)
in_deno=$(node_modules/.bin/deno run --allow-net connect.js)
echo "Node $(node --version): $in_node"
echo "$(node_modules/.bin/deno --version | sed -n 1p): $in_deno"
[[ $in_node == ECONNREFUSED && $in_deno == 'no error' ]]
