#!/usr/bin/env bash
# Jest's toHaveProperty ignores the expected value if the path ends in a property of a string.
#
# Expected: expect({ name: 'abc' }).toHaveProperty('name.length', 200) fails, as it does for an array of three elements.
# Observed: it passes, so the test checks nothing. A surviving mutant revealed this.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{ "private": true, "type": "module" }' > package.json
npm install --silent --no-audit --no-fund expect@30.5.2
cat > length.js <<'JS'
import { expect } from 'expect'

const outcome = (name) => {
  try {
    expect({ name }).toHaveProperty('name.length', 200)
    return 'passes'
  } catch {
    return 'fails'
  }
}
const [array, string] = [outcome(['a', 'b', 'c']), outcome('abc')]
console.log(`an array of length 3 has length 200: ${array}`)
console.log(`a string of length 3 has length 200: ${string}`)
process.exitCode = array === 'fails' && string === 'passes' ? 0 : 1
JS
node --version
npm ls --depth 0
node length.js
