#!/usr/bin/env bash
# A Socket.IO client cannot recover if its last event was volatile and ended in a string.
#
# Expected: a volatile event is not repeated, and has no other effect on connection state recovery.
# Observed: the client takes the last argument of any event for its offset if that is a string. Volatile events carry no offset, so
# volatile.emit('typing', 'ada') makes the client present "ada", and the server does not find it.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{ "private": true, "type": "module" }' > package.json
npm install --silent --no-audit --no-fund socket.io@4.8.4 socket.io-adapter@2.5.9 socket.io-client@4.8.4
cat > volatile.js <<'JS'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { Server } from 'socket.io'
import { io } from 'socket.io-client'

const recoversAfter = async (value) => {
  const http = createServer().listen(0, '127.0.0.1')
  await once(http, 'listening')
  const server = new Server(http, { connectionStateRecovery: {} })
  const client = io(`http://127.0.0.1:${http.address().port}`, { transports: ['websocket'], reconnection: false })
  const next = (event) => new Promise((resolve) => client.once(event, resolve))
  const [[socket]] = await Promise.all([once(server, 'connection'), next('connect')])
  server.emit('welcome')
  await next('welcome')
  server.volatile.emit('typing', value)
  await next('typing')
  client.io.engine.close()
  await Promise.all([once(socket, 'disconnect'), client.connected && next('disconnect')])
  client.connect()
  await next('connect')
  console.log(`after volatile.emit('typing', ${JSON.stringify(value)}): recovered is ${client.recovered}`)
  return client.recovered
}
const [number, string] = [await recoversAfter(7), await recoversAfter('ada')]
process.exit(number === true && string === false ? 0 : 1)
JS
node --version
npm ls --depth 0
timeout 60 node volatile.js
