// Follows the short NestJS and Angular guide and the tutorial, each from an empty folder with the packed package:
// generates the projects, saves each code block unchanged, runs each command, and uses the app in Chromium. Only the
// commands' ports and IP addresses are replaced. The last step needs 127.0.0.2 and 127.0.0.3, which Linux provides by
// default.
//
// With --picture, it only follows the short guide, and saves that guide's screenshot.
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { defer, firstValueFrom, retry } from 'rxjs'
import { blocksOf, blockWith } from '../test/docs/support.ts'
import { pathOf, protocolSpec, saveBlock, shortGuide, tutorialPages } from '../test/docs/tutorial.ts'
import { startBrowser } from '../test/support/browser.ts'
import { reservePorts } from '../test/support/ports.ts'
import { killProcesses, startProcess } from '../test/support/processes.ts'
import { root, run, step, temp } from './package/steps.mjs'
import { screenshotAsWebp } from './pictures.mjs'

const takesPicture = process.argv.includes('--picture')
const gossipPort = await reservePorts()
const httpPort = gossipPort + 10
const devServerPort = gossipPort + 13
const commonEnv = {
  PORT: `${httpPort}`,
  NG_CLI_ANALYTICS: 'false',
  npm_config_prefer_offline: 'true',
  npm_config_audit: 'false',
}
const portRange = `${gossipPort}-${gossipPort + 9}`
const developmentEnv = { ...commonEnv, GOSSIP_PORT: portRange, GOSSIP_SEEDS: `127.0.0.1:${portRange}` }
const onLoopback = (text) =>
  text
    .replace(/\b7820\b/g, gossipPort)
    .replace(/(?<=:|PORT=)300(\d)\b/g, (_port, offset) => httpPort + Number(offset))
    .replaceAll('10.0.0.', '127.0.0.')

/** The reader's project folder, and the code blocks that they haven't reached yet. */
let folder, unread

/** Has `action` read these pages, and checks that it skips none of their files and commands. */
async function follow(pages, folderName, action) {
  folder = join(temp, folderName)
  unread = pages.flatMap(blocksOf)
  await action()
  await killProcesses()
  assert.deepEqual(
    unread.filter((block) => block.language === 'sh' || pathOf(block) !== undefined),
    [],
  )
}

/**
 * Reads up to the next block that contains `text`, saving files along the way. Returns that block's code.
 */
function readTo(text) {
  while (unread.length > 0) {
    const block = unread.shift()
    if (pathOf(block) !== undefined) saveBlock(folder, block)
    if (block.code.includes(text)) return block.code
    assert.notEqual(block.language, 'sh', `this check skips the commands at ${block.page}:${block.line}`)
  }
  assert.fail(`no remaining code block contains "${text}"`)
}

const linesWith = (text) => readTo(text).trim().split('\n')
const shell = (commands, cwd = folder) =>
  void run('sh', ['-ec', onLoopback(commands)], { cwd, env: commonEnv, timeoutMs: 900_000 })
const start = (command, env = developmentEnv) =>
  startProcess('sh', ['-c', `exec env ${onLoopback(command)}`], { cwd: folder, env })

/** The last folder that `shellWithNgNew` put Angular's packages in. */
let angularPackages

/**
 * Runs commands that include `ng new`. Both guides use the same command, so we run it once and copy its files. We move
 * its packages along instead of copying them, because deleting a copy takes a minute on a slow disk.
 */
function shellWithNgNew(commands, cwd) {
  const [ngNew] = /^npx .*@angular\/cli.*/m.exec(commands)
  const generated = join(temp, ngNew.replace(/\W+/g, '-'))
  if (!existsSync(generated)) {
    mkdirSync(generated)
    shell(`${ngNew} && mv page/node_modules .`, generated)
    angularPackages = join(generated, 'node_modules')
  }
  shell(commands.replace(ngNew, `cp -R '${generated}/page' .\nmv '${angularPackages}' page/node_modules`), cwd)
  angularPackages = join(folder, 'page/node_modules')
}

/**
 * Starts the dev server in its own process group, because npm can't forward SIGKILL. Resolves to a function that stops
 * it.
 */
async function startDevServer(command) {
  const env = { ...commonEnv, PORT: `${devServerPort}`, GATEWAY_URL: `http://127.0.0.1:${httpPort}` }
  const server = startProcess('sh', ['-c', command], { cwd: folder, env, detached: true })
  const stop = () => {
    process.off('exit', stop)
    process.kill(-server.child.pid, 'SIGKILL')
  }
  process.on('exit', stop)
  await server.prints(`localhost:${devServerPort}`, 300_000)
  return stop
}

const browser = await startBrowser()
const devUrl = `http://localhost:${devServerPort}`
const shows = (page, text) => page.getByText(text).first().waitFor()

async function open(url, options) {
  const page = await browser.newPage(options)
  page.setDefaultTimeout(90_000)
  await page.goto(url)
  return page
}

/** Adds a job through the UI and waits for its progress bar. Resolves to the job and its worker. */
async function addJob(page) {
  const [response] = await Promise.all([page.waitForResponse('**/jobs'), page.getByText('Add a job').click()])
  const { job } = await response.json()
  await shows(page, `is running ${job}`)
  const worker = await page.getByRole('article').filter({ hasText: job }).getAttribute('aria-label')
  return { job, worker }
}

/** Runs the server's tests together with the README's, and type-checks them all. */
function testWithReadme(test) {
  mkdirSync(join(folder, 'server/src/readme'))
  for (const file of ['leases.ts', 'leases.spec.ts', 'feed.controller.ts']) {
    writeFileSync(join(folder, 'server/src/readme', file), blockWith('README.md', `// ${file}\n`))
  }
  shell(test)
  // In a generated project, the test runner only transpiles the tests, and the build excludes them.
  shell('npx tsc --noEmit --incremental false', join(folder, 'server'))
}

const showsRow = (page, name) => page.getByRole('row', { name }).waitFor()

async function crashAndStopInstances() {
  const commands = linesWith('dist/main.js')
  const [ada, bob, cleo] = commands.map((command) => start(command))
  await ada.prints('running as process')
  const screen = { viewport: { width: 480, height: 310 }, deviceScaleFactor: 1.5 }
  const page = await open(`http://127.0.0.1:${httpPort}`, screen)
  for (const name of ['ada', 'bob', 'cleo']) await showsRow(page, new RegExp(`${name} alive \\d+ MB`))

  const [, pid] = /running as process (\d+)\n/.exec(await bob.prints(/running as process \d+\n/))
  shell(`kill -9 ${pid}`)
  await showsRow(page, /bob failed \d+ MB/)
  await showsRow(page, /bob failed no value/)
  await ada.prints("bob's value expired")

  await cleo.end('SIGINT')
  await showsRow(page, /cleo left \d+ MB/)
  if (takesPicture) writeFileSync('docs/images/instances.webp', screenshotAsWebp(await page.screenshot(), 32))
  await showsRow(page, /cleo left no value/)

  commands.slice(1).forEach((command) => start(command))
  for (const name of ['bob', 'cleo']) await showsRow(page, new RegExp(`${name} alive \\d+ MB`))
  await page.context().close()
  await killProcesses()
}

async function followShortGuide() {
  // We've already packed the package. The package check runs these commands in a fresh clone.
  assert.equal(readTo('npm pack'), blockWith('docs/guides/getting-started.md', 'npm pack'))
  await step('short guide: nest new and ng new', () => shellWithNgNew(readTo('@nestjs/cli'), temp))
  await step('short guide: the builds', () => shell(readTo('npm run build')))
  await step('short guide: a crash and a stop', crashAndStopInstances)
  await step("short guide: its marble test and the README's, under Vitest", () => testWithReadme(readTo('npm test')))
}

async function followStreams() {
  shell(readTo('npm run build'))
  const commands = linesWith('try-it.js')
  const [script, ada] = commands.map((command) => start(command))
  await ada.prints('ada started report')
  await script.prints('running jobs: 1')
  await ada.end('SIGKILL')
  for (const line of linesWith('ada failed')) await script.prints(line)
  await start(commands[1]).prints('ada started report')
  await killProcesses()
}

/**
 * Follows the NestJS part and leaves the app running. Resolves to a function that rebuilds and restarts the gateway.
 */
async function followNest() {
  const build = readTo('npm run build')
  shell(build)
  const commands = linesWith('dist/main.js')
  let [gateway] = commands.map((command) => start(command))
  await gateway.prints('gateway listening')
  const [post, feed] = linesWith('curl').map((command) => start(command))
  const [job] = /job-\w+/.exec(await post.prints(/job-\w+"/))
  await feed.prints(`lease:${job}`)
  shell(readTo('npm test'))
  return async () => {
    await gateway.end('SIGINT')
    shell(build)
    gateway = start(commands[0])
    await gateway.prints('gateway listening')
  }
}

async function followAngular(restartGateway) {
  await step('ng new', () => shellWithNgNew(readTo('@angular/cli'), folder))
  const serve = readTo('npm start')
  // Restart the dev server for each section, so that it serves the latest files.
  const browse = async (action) => {
    const stop = await startDevServer(serve)
    await action()
    await Promise.all(browser.contexts().map((context) => context.close()))
    stop()
  }
  await step('the Angular page', () => browse(async () => void (await addJob(await open(devUrl)))))
  const test = readTo('npm test')
  await step('the Angular test', () => shell(test))

  await step('the login', async () => {
    readTo('inject(Session)')
    await restartGateway()
    await browse(async () => {
      await shows(await open(devUrl), 'denied')
      await addJob(await open(`${devUrl}/?user=eve`))
    })
  })
  await step('presence', async () => {
    readTo('injectPresence')
    await restartGateway()
    await browse(async () => {
      const eve = await open(`${devUrl}/?user=eve`)
      const max = await open(`${devUrl}/?user=max`)
      await Promise.all([shows(eve, 'max is watching'), shows(max, 'eve is watching')])
      await addJob(eve)
    })
    await killProcesses()
    shell(test)
  })
}

function followMarbles() {
  const test = readTo('npm test')
  writeFileSync(join(folder, 'server/src/protocol.spec.ts'), protocolSpec)
  testWithReadme(test)
}

async function followDeploy() {
  shell(readTo('npm install'))
  shell(readTo('npm run build'))
  const [gateway, ada, bob] = linesWith('--env-file').map((command) => start(command, commonEnv))
  await gateway.prints('gateway listening')
  const url = `http://127.0.0.1:${httpPort}`
  const ready$ = defer(async () => assert.equal((await globalThis.fetch(`${url}/ready`)).status, 200))
  await firstValueFrom(ready$.pipe(retry({ count: 120, delay: 500 })))
  assert.equal((await globalThis.fetch(`${url}/feed`)).status, 403)

  const page = await open(`${url}/?user=eve`)
  await shows(page, 'eve is watching')
  const { job, worker } = await addJob(page)
  const [victim, survivor] = worker === 'ada' ? [ada, bob] : [bob, ada]
  await victim.end('SIGKILL')
  await page.getByRole('article', { name: worker }).getByText('failed').waitFor()
  await gateway.prints(`requeued ${job}`)
  await survivor.prints(`finished ${job}`)
}

async function followTutorial() {
  await step('nest new', () => shell(readTo('@nestjs/cli'), temp))
  await step('streams and leases', followStreams)
  let restartGateway
  await step('the NestJS gateway and its test', async () => {
    restartGateway = await followNest()
  })
  await followAngular(restartGateway)
  await step('the marble tests in the guide and the README', followMarbles)
  await step('three hosts and a crash', followDeploy)
}

try {
  run('npm', ['pack', '--ignore-scripts', '--pack-destination', temp], { cwd: root })
  await follow([shortGuide], 'instances', followShortGuide)
  if (!takesPicture) await follow(tutorialPages, 'job-board', followTutorial)
} catch (error) {
  console.error(`FAILED  ${error.stack}`)
  process.exitCode = 1
}
await browser.close()
process.exit() // the exit handlers stop any remaining processes
