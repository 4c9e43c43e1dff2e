#!/usr/bin/env bash
# In Deno, resolveSrv of node:dns finds no records behind a CNAME, and reports a refused query as an unknown name.
#
# Expected: what Node returns for the same answers of dnsmasq: the SRV record of the alias's target, and EREFUSED.
# Observed: ENOTFOUND for both.
# Needs dnsmasq (Debian: dnsmasq-base).
set -euo pipefail
folder=$(mktemp -d)
trap 'kill "${server:-}" 2>/dev/null || true; rm -rf "$folder"' EXIT
cd "$folder"
echo '{ "private": true, "type": "module" }' > package.json
npm install --silent --no-audit --no-fund deno@2.9.6
cat > ask.js <<'JS'
import { Resolver } from 'node:dns/promises'

const resolver = new Resolver()
resolver.setServers(['127.0.0.1:15353'])
const ask = (name) => resolver.resolveSrv(name).then(({ length }) => length, ({ code }) => code)
console.log(`direct=${await ask('orders.test')} alias=${await ask('alias.test')} refused=${await ask('orders.example')}`)
JS
PATH=$PATH:/usr/sbin dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --no-hosts --bind-interfaces --listen-address=127.0.0.1 \
  --port=15353 --local=/test/ --srv-host=orders.test,host.test,9000 --cname=alias.test,orders.test 2> dnsmasq.log &
server=$!
timeout 30 sh -c 'until grep -q started dnsmasq.log; do sleep 0.1; done'
with_node=$(node ask.js)
with_deno=$(npx deno run --allow-all ask.js)
echo "node $(node --version): $with_node"
echo "deno 2.9.6: $with_deno"
[[ $with_node == 'direct=1 alias=1 refused=EREFUSED' && $with_deno == 'direct=1 alias=ENOTFOUND refused=ENOTFOUND' ]]
