#!/usr/bin/env bash
# A marble test of RxJS fails if a timer cancels another that is due at the same time.
#
# Expected: interval(10).pipe(take(4), bufferTime(20)) completes in TestScheduler.run, as it does with real timers.
# Observed: run reports "Expected a due immediate or interval". The wake-up of one timer has run the other, whose own wake-up remains.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{ "private": true, "type": "module" }' > package.json
npm install --silent --no-audit --no-fund rxjs@7.8.2
cat > timers.js <<'JS'
import { bufferTime, interval, take } from 'rxjs'
import { TestScheduler } from 'rxjs/testing'

const batches$ = (batchMs) => interval(10).pipe(take(4), bufferTime(batchMs))
const outcome = (batchMs) => {
  try {
    new TestScheduler(() => undefined).run(() => batches$(batchMs).subscribe())
    return 'passes'
  } catch (error) {
    return error.message
  }
}
await batches$(20).forEach((batch) => console.log('with real timers:', batch))
const [apart, together] = [outcome(21), outcome(20)]
console.log(`a test with batches of 21 ms: ${apart}`)
console.log(`a test with batches of 20 ms: ${together}`)
process.exitCode = apart === 'passes' && together === 'Expected a due immediate or interval' ? 0 : 1
JS
node --version
npm ls --depth 0
node timers.js
