#!/usr/bin/env bash
# Expected: a server accepts all waiting connections in one turn of the event loop, just as it reads all open ones.
# Observed: Node 18 does. Node 20 and 24 accept one in each turn, so new connections of a busy process wait much longer than open ones.
# It needs micromamba.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"

cat >turns.cjs <<'END'
const { execFileSync } = require('node:child_process')
const { createServer } = require('node:net')

const connections = 10
const turns = []
let turn = 0
const countTurns = () => setImmediate(() => (turn++, countTurns()))
const server = createServer(() => {
  if (turns.push(turn) < connections) return
  console.log(`Node ${process.version}, libuv ${process.versions.uv}: ${connections} connections, turns: ${new Set(turns).size}`)
  process.exit()
})
server.listen(0, '127.0.0.1', () => {
  // The client ends before the server continues, so all connections wait in the kernel.
  const connect = `const socket = net.connect(${server.address().port}, '127.0.0.1', () => socket.unref())`
  execFileSync(process.execPath, ['-e', `for (let i = 0; i < ${connections}; i++) { ${connect} }`])
  countTurns()
})
END

# conda-forge packages libuv separately, so each call names the version of libuv, too.
expect_turns() {
  micromamba create -qy -p "$folder/$1" --override-channels -c conda-forge "nodejs=$1" "libuv=$2"
  output=$("$1/bin/node" turns.cjs)
  echo "$output"
  [[ $output == "Node v$1."*"turns: $3" ]]
}

expect_turns 18 1.44 1
expect_turns 20 1.52 10
expect_turns 24 1.52 10
