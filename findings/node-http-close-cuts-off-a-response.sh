#!/usr/bin/env bash
# `server.close()` of node:http cuts off a response that has ended but has not been sent completely.
#
# Expected: it closes only connections that are "not sending a request or waiting for a response", as its documentation says.
# Observed: a connection counts as idle from `response.end()` on, so a client that still reads gets a part of the body.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
cat > main.mjs <<'JS'
import { once } from 'node:events'
import { createServer, get } from 'node:http'

const body = Buffer.alloc(32 * 2 ** 20)
const bytesReceived = async (closesEarly) => {
  const server = createServer((request, response) => response.end(body))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const [response] = await once(get({ host: '127.0.0.1', port: server.address().port }), 'response')
  if (closesEarly) server.close()
  let bytes = 0
  response.on('data', ({ length }) => (bytes += length)).on('error', ({ message }) => console.log(`the client: ${message}`))
  await new Promise((resolve) => response.on('close', resolve))
  server.close()
  return bytes
}
const [control, closed] = [await bytesReceived(false), await bytesReceived(true)]
console.log(`of ${body.length} bytes, ${control} arrive from a server that stays open, and ${closed} from one that closes`)
process.exit(control === body.length && closed < body.length ? 0 : 1)
JS
node --version
node main.mjs
