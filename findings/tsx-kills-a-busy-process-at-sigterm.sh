#!/usr/bin/env bash
# The command tsx kills a program that handles SIGTERM, if its event loop is busy for a moment when the signal arrives.
#
# Expected: the handler runs when the event loop is free again, as it does with `node --import tsx`.
# Observed: tsx waits a few milliseconds for the program to acknowledge the signal, and then sends SIGKILL. The handler never runs.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{ "private": true }' > package.json
npm install --silent --no-audit --no-fund tsx@4.23.15
cat > program.mts <<'TS'
import { writeSync } from 'node:fs'

const timer = setInterval(() => undefined, 1000)
process.on('SIGTERM', () => (console.log('cleaned up'), clearInterval(timer)))
setTimeout(() => {
  writeSync(1, 'busy\n')
  for (const endMs = Date.now() + 2000; Date.now() < endMs; );
}, 500)
TS
cat > main.mjs <<'JS'
import { spawn } from 'node:child_process'
import { once } from 'node:events'

const cleansUp = async (...args) => {
  const child = spawn(process.execPath, [...args, 'program.mts'], { stdio: ['ignore', 'pipe', 'inherit'] })
  let output = ''
  child.stdout.on('data', (data) => (output += data)).once('data', () => child.kill('SIGTERM'))
  await once(child, 'close')
  return output.includes('cleaned up')
}
const [withImport, withCommand] = [await cleansUp('--import=tsx'), await cleansUp('node_modules/.bin/tsx')]
console.log(`the handler runs with "node --import tsx": ${withImport}; with the command tsx: ${withCommand}`)
process.exit(withImport && !withCommand ? 0 : 1)
JS
node --version
npm ls --depth 0
node main.mjs
