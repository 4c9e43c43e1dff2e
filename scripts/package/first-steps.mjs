// Installs the package and runs the first program as a new user would, using the guide's and the README's commands.
import { copyFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { blockWith } from '../../test/docs/support.ts'
import { reservePorts } from '../../test/support/ports.ts'
import { killProcesses, startProcess } from '../../test/support/processes.ts'
import { createProject, Failed, root, run, step, temp } from './steps.mjs'

const guide = 'docs/guides/getting-started.md'
const npmSettings = { npm_config_prefer_offline: 'true', npm_config_audit: 'false' }

/**
 * The timeout for installing the build tools and building the package, while other CI steps compete for the machine.
 */
const buildTimeoutMs = 900_000

const runShell = (commands, cwd, timeoutMs) => run('sh', ['-ec', commands], { cwd, env: npmSettings, timeoutMs })

/** Runs the README's first program in a new project. Only its ports are replaced. */
export async function checkFirstSteps(tarball) {
  const cwd = join(temp, 'hello')
  const port = await reservePorts()
  const block = (page, text) => blockWith(page, text).replaceAll('7820-7829', `${port}-${port + 9}`)
  const save = (page, file) => writeFileSync(join(cwd, file), block(page, `// ${file}\n`))
  const start = (command) => startProcess('sh', ['-c', `exec ${command}`], { cwd })

  try {
    await step('install the tarball as the guide says', () => {
      copyFileSync(tarball, join(temp, basename(tarball)))
      runShell(block(guide, 'mkdir hello'), temp)
    })
    await step('run the first README example', async () => {
      save('README.md', 'first-program.mjs')
      const [ada, bob] = block('README.md', 'node first-program.mjs').trim().split('\n').map(start)
      await Promise.all([ada.prints('bob set mood to happy'), bob.prints('ada set mood to happy')])
      await bob.end('SIGINT')
      await ada.prints('bob has failed')
    })
  } finally {
    await killProcesses()
  }
}

/**
 * Packs a fresh clone of the last commit by following the guide, and checks that the result has every file in the
 * tested tarball.
 */
export function checkFreshClone({ filename, files }) {
  const parent = createProject('beside-the-clone')
  run('git', ['clone', '--quiet', root, 'clone'], { cwd: parent })
  runShell(blockWith(guide, 'npm pack'), join(parent, 'clone'), buildTimeoutMs)
  const packed = run('tar', ['-tzf', filename], { cwd: parent }).split('\n')
  const missing = files.map(({ path }) => path).filter((path) => !packed.includes(`package/${path}`))
  if (missing.length > 0) throw new Failed(`the tarball packed from a fresh clone is missing ${missing.join(', ')}`)
}

/**
 * Installs the last commit from its git URL, checking that the build finds its tools even if the user omits dev
 * dependencies.
 */
export function checkGitInstall() {
  const cwd = createProject('from-git')
  const command = blockWith(guide, 'git+file:').replace(/file:\S+/, pathToFileURL(root).href)
  runShell(`NODE_ENV=production ${command}`, cwd, buildTimeoutMs)
  const type = run(process.execPath, ['--print', "typeof require('grapevine-rx').createGossip"], { cwd })
  if (type !== 'function\n')
    throw new Failed(`after installing from git, createGossip should be a function, but is ${type}`)
}
