// Installs an example app's dependencies, with a fresh copy of the built package: `node scripts/install-example.mjs fleet`.
import { execSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'

const cwd = join(import.meta.dirname, '../examples', process.argv[2])

rmSync(join(cwd, 'node_modules/grapevine-rx'), { recursive: true, force: true }) // or npm would keep a stale copy
execSync('npm install --include=dev --no-audit --no-fund --loglevel=error', { cwd, stdio: 'inherit' })
