#!/usr/bin/env bash
# An `Agent` of node:http with `keepAlive` ignores the server's header `Keep-Alive: timeout=N`, unless it has a `timeout` of its own.
#
# Expected: the agent drops an idle connection shortly before the announced time, as it does with any `timeout`, however long.
# Observed: it keeps the connection until the server closes it, so a request at that moment fails with ECONNRESET.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
cat > main.mjs <<'JS'
import { once } from 'node:events'
import { Agent, createServer, get } from 'node:http'

const sideThatCloses = async (options) => {
  const server = createServer({ keepAliveTimeout: 2000 }, (request, response) => response.end())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const agent = new Agent({ keepAlive: true, ...options })
  const [response] = await once(get({ host: '127.0.0.1', port: server.address().port, agent }), 'response')
  const { socket } = response
  response.resume()
  let side = 'client'
  socket.on('end', () => (side = 'server'))
  await once(socket, 'close')
  server.close()
  console.log(`with ${JSON.stringify(options)} and "Keep-Alive: ${response.headers['keep-alive']}", the ${side} closes the connection`)
  return side
}
const [control, plain] = [await sideThatCloses({ timeout: 3_600_000 }), await sideThatCloses({})]
process.exit(control === 'client' && plain === 'server' ? 0 : 1)
JS
node --version
node main.mjs
