#!/usr/bin/env bash
# With `query_timeout`, postgres.js resolves a write that the synchronous standby has never received. Needs Debian's postgresql.
#
# Expected: the query rejects with QUERY_TIMEOUT, as the README says of a query that runs out of time.
# Observed: it resolves. The timeout sends a cancel request, which makes PostgreSQL stop waiting for the standby and report success
# with a warning. A failover then loses the write.
set -euo pipefail
bin=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -1)
as_user=()
if ((EUID == 0)); then as_user=(setpriv --reuid=65534 --regid=65534 --clear-groups); fi
folder=$(mktemp -d)
trap '"${as_user[@]}" "$bin/pg_ctl" -s -D db/data -m immediate stop || true; rm -rf "$folder"' EXIT
cd "$folder"
echo '{ "private": true }' > package.json
npm install --silent --no-audit --no-fund postgres@4.4.0
mkdir db
if ((EUID == 0)); then chmod 711 . && chown 65534 db; fi
"${as_user[@]}" "$bin/initdb" -D db/data -U app -A trust --no-sync --no-locale > /dev/null
"${as_user[@]}" "$bin/pg_ctl" -s -D db/data -l db/log -o "-h '' -k $folder/db -c synchronous_standby_names=absent" start
cat > main.mjs <<'END'
import postgres from 'postgres'
const sql = postgres({ host: `${process.cwd()}/db`, user: 'app', database: 'postgres', query_timeout: 1, onnotice: () => {} })
console.log(await sql`CREATE TABLE orders AS SELECT 1 AS id`.then(() => 'resolves', ({ code }) => `rejects with ${code}`))
await sql.end()
END
node --version
"$bin/postgres" --version
npm ls --depth 0
outcome=$(node main.mjs)
echo "without its standby, the write $outcome"
[[ $outcome == resolves ]]
