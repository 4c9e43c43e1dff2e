#!/usr/bin/env bash
# While write-file-atomic writes, a SIGTERM ends the process although the application handles it with process.once.
#
# Expected: the handler of the application decides when the process ends, as it does when no file is being written.
# Observed: Node removes that handler before it calls it. The handler of signal-exit then believes that it is the only one, and raises
# the signal again.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{ "private": true }' > package.json
npm install --silent --no-audit --no-fund write-file-atomic@7.0.1 signal-exit@4.1.0
cat > shutdown.js <<'JS'
const { setTimeout } = require('node:timers/promises')
const writeFileAtomic = require('write-file-atomic')

process.once('SIGTERM', () => setTimeout(100).then(() => console.log('graceful')))
const terminate = () => {
  process.kill(process.pid, 'SIGTERM')
  return setTimeout(2000)
}
if (process.argv[2] === 'writing') writeFileAtomic('file', 'text', { tmpfileCreated: terminate })
else terminate()
JS
node --version
npm ls --depth 0
idle=$(node shutdown.js idle)
writing=$(node shutdown.js writing) || writing="exit code $?"
echo "SIGTERM while idle: $idle"
echo "SIGTERM while writing: $writing"
[[ $idle == graceful && $writing == 'exit code 143' ]]
