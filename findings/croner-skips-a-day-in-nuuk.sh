#!/usr/bin/env bash
# Croner loses the run of a daily job if summer time removes the last hour of the day, as it does in Greenland.
#
# Expected: the missing 23:30 of 27 March 2027 runs when the clocks jump, at 01:00 UTC, as the missing 02:30 does in Berlin.
# Observed: in Nuuk the next run is that of the following day.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{ "private": true, "type": "module" }' > package.json
npm install --silent --no-audit --no-fund croner@11.2.0
cat > next.js <<'JS'
import { Cron } from 'croner'

const next = (pattern, timezone) => new Cron(pattern, { timezone }).nextRun(new Date('2027-03-27T12:00Z')).toISOString()
const [berlin, nuuk] = [next('30 2 * * *', 'Europe/Berlin'), next('30 23 * * *', 'America/Nuuk')]
console.log({ berlin, nuuk, tz: process.versions.tz })
process.exit(berlin === '2027-03-28T01:00:00.000Z' && nuuk === '2027-03-29T00:30:00.000Z' ? 0 : 1)
JS
node --version
npm ls --depth 0
node next.js
