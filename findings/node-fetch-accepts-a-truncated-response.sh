#!/usr/bin/env bash
# Node's fetch takes a chunked response that was cut off for complete, if it has the header "Connection: close".
#
# Expected: text() rejects, as it does with "Connection: keep-alive". Without its last chunk, a body is incomplete (RFC 9112, section 8).
# Observed: on Node 20.20, it resolves to the part that has arrived. So a client cannot tell a failed event stream from one that has ended.
# It needs micromamba.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
micromamba create -qy -p "$folder/node" --override-channels -c conda-forge nodejs=20.20.2
PATH=$folder/node/bin:$PATH
node --version
node --input-type=module <<'JS'
import { once } from 'node:events'
import { createServer } from 'node:http'

const server = createServer(({ url }, response) => {
  response.writeHead(200, { connection: url.slice(1), 'transfer-encoding': 'chunked' })
  response.write('the first half', () => response.destroy())
})
await once(server.listen(0, '127.0.0.1'), 'listening')
const outcome = (connection) =>
  fetch(`http://127.0.0.1:${server.address().port}/${connection}`)
    .then((response) => response.text())
    .then(() => 'resolves', () => 'rejects')
const [keepAlive, close] = [await outcome('keep-alive'), await outcome('close')]
console.log(`with "Connection: keep-alive", text() ${keepAlive}`)
console.log(`with "Connection: close", text() ${close}`)
process.exit(keepAlive === 'rejects' && close === 'resolves' ? 0 : 1)
JS
