#!/usr/bin/env bash
# write-file-atomic replaces a file by a part of the new content if the disk takes only that part.
#
# Expected: the call rejects, and the old file stays. A limit on the file size stands for a disk that is nearly full.
# Observed: the call resolves, and the file is cut off. The library calls write once, and ignores how many bytes were written.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{ "private": true }' > package.json
npm install --silent --no-audit --no-fund write-file-atomic@7.0.1
echo old > file
node --version
npm ls --depth 0
outcome=$(ulimit -f 1; node -e "process.on('SIGXFSZ', () => {}); require('write-file-atomic')('file', 'x'.repeat(5000)).then(() => 'resolves', () => 'rejects').then(console.log)")
bytes=$(wc -c < file)
echo "writing 5000 bytes $outcome, and the file has $bytes bytes"
[[ $outcome == resolves && $bytes == 1024 ]]
