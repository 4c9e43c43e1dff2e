// `npm run test:kubernetes` fetches everything that needs network access, runs chaos-test.ts in a sandbox, and cleans
// up. It doesn't use the `tsx` command, which kills a process that doesn't handle Ctrl-C within milliseconds.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { execaSync } from 'execa'
import { progress } from '../../../bench/lib/report.js'
import { events } from './events.js'
import { parseFlags } from './flags.js'
import { createProject, packPackages } from './guides.js'
import { runInSandbox } from './sandbox.js'
import { installTools, missingRequirements, tools } from './tools.js'

const args = process.argv.slice(2)
const { build, names } = parseFlags(args)
const missing = missingRequirements()
if (missing.length > 0) {
  console.error(['The chaos test cannot run on this machine.', ...missing].join('\n'))
  process.exit(1)
}

installTools()
if (build) {
  progress('building the package')
  execaSync(process.execPath, ['scripts/build.mjs'])
}

const interruption = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => interruption.abort())
const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-kubernetes-'))
try {
  progress('following the Docker guide')
  packPackages(folder)
  const projects = events.filter(({ name }) => names.includes(name)).flatMap(({ project }) => project ?? [])
  for (const project of new Set(['dns', ...projects] as const)) createProject(folder, project)
  const command = [process.execPath, '--import=tsx', join(import.meta.dirname, 'chaos-test.ts'), folder, ...args]
  process.exitCode = await runInSandbox(
    { folder, variables: { DEBIAN_PACKAGES: tools.debian } },
    command,
    interruption.signal,
  )
} catch (error) {
  await delay(100) // if Ctrl-C killed npm, give our own signal listener time to run
  if (!interruption.signal.aborted) throw error
  process.exitCode = 130
} finally {
  rmSync(folder, { recursive: true })
}
