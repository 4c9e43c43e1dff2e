#!/usr/bin/env bash
# bentocache drops an entry that was written after its tag was deleted, if both happened in the same millisecond.
#
# Expected: `deleteByTag` affects only the entries that existed before it returned.
# Observed: the next read misses. The library compares the creation time of the entry with that of the deletion, in whole milliseconds.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{ "private": true }' > package.json
npm install --silent --no-audit --no-fund bentocache@1.6.1
cat > main.mjs <<'JS'
import { setTimeout } from 'node:timers/promises'
import { BentoCache, bentostore } from 'bentocache'
import { memoryDriver } from 'bentocache/drivers/memory'

const cache = new BentoCache({ default: 'main', stores: { main: bentostore().useL1Layer(memoryDriver({})) } })
const missesOf = async (pauseMs) => {
  let misses = 0
  for (let i = 0; i < 200; i++) {
    const [key, tags] = [`key-${pauseMs}-${i}`, [`tag-${pauseMs}-${i}`]]
    await cache.deleteByTag({ tags })
    if (pauseMs > 0) await setTimeout(pauseMs)
    await cache.set({ key, value: 'new', tags })
    if ((await cache.get({ key })) !== 'new') misses++
  }
  return misses
}
const [atOnce, afterPause] = [await missesOf(0), await missesOf(3)]
console.log(`of 200 new entries, ${atOnce} are missing if written at once, and ${afterPause} after a pause of 3 ms`)
process.exit(atOnce > 0 && afterPause === 0 ? 0 : 1)
JS
node --version
npm ls --depth 0
node main.mjs
