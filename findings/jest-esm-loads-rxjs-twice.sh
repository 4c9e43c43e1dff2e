#!/usr/bin/env bash
# In Jest's ESM mode with jsdom, `import` and `require` load different copies of RxJS.
#
# Expected: a test's TestScheduler also controls the timers of a CommonJS library, as it does in Jest's Node environment.
#   RxJS's "exports" send both `import` and `require` to the CommonJS build in Node, which avoids two copies.
# Observed: jsdom's export conditions omit "node", so `import` gets the ES5 module build. The library's timer then runs
#   in real time, and emits nothing during the marble test.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{ "private": true, "type": "module" }' > package.json
npm install --silent --no-audit --no-fund jest@30.5.2 jest-environment-jsdom@30.5.2 rxjs@7.8.2
cat > library.cjs <<'JS'
exports.tick$ = require('rxjs').timer(3)
JS
cat > tick.test.js <<'JS'
import { writeFileSync } from 'node:fs'
import { TestScheduler } from 'rxjs/testing'
import library from './library.cjs'

test('counts the ticks in virtual time', () => {
  let ticks = 0
  new TestScheduler(() => {}).run(() => library.tick$.subscribe(() => ticks++)).unsubscribe()
  writeFileSync('ticks', String(ticks))
})
JS
ticks_in() {
  node --no-warnings --experimental-vm-modules node_modules/jest/bin/jest.js --env="$1" --transform='{}' >&2 && cat ticks
}
node --version
npm ls --depth 0
in_node=$(ticks_in node)
in_jsdom=$(ticks_in jsdom)
echo "ticks in the Node environment: $in_node"
echo "ticks in jsdom: $in_jsdom"
[[ $in_node == 1 && $in_jsdom == 0 ]]
