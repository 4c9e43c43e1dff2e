// Tests the package as its users get it: packs it, installs the tarball in an empty project, imports and requires each
// entry point, type-checks a small program against it, measures the import, and runs publint and attw.
//
// Arguments are major versions of Node on which a small cluster must work, too: node scripts/check-package.mjs 22 24
import { spawnSync } from 'node:child_process'
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const maxUnpackedBytes = 1_650_000
/** CPU time of `import 'grapevine-rx'` after rxjs is loaded, as a share of the CPU time of `import 'rxjs'`. */
const maxImportCost = 0.45

const root = join(dirname(fileURLToPath(import.meta.url)), '..')
const bin = (name) => join(root, 'node_modules', '.bin', name)
const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))

/** `{ name: 'grapevine-rx/testing', dual: true }` for `./testing`; `dual` entry points can also be required. */
const entryPoints = Object.entries(manifest.exports)
  .filter(([, target]) => typeof target === 'object')
  .map(([path, target]) => ({ name: manifest.name + path.slice(1), dual: target.default.startsWith('./dist/cjs/') }))

const temp = mkdtempSync(join(tmpdir(), 'grapevine-rx-package-'))
process.on('exit', () => rmSync(temp, { recursive: true, force: true }))
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1))

class Failed extends Error {}

/** Runs a program and returns its output; the error of a failure contains the output. */
function run(command, args, cwd = temp) {
  const { status, error, stdout, stderr } = spawnSync(command, args, { cwd, encoding: 'utf8', timeout: 300_000 })
  if (error || status !== 0) {
    throw new Failed(
      `${command} ${args.join(' ')}: ${error?.message ?? `exit ${status}`}\n${stdout ?? ''}${stderr ?? ''}`,
    )
  }
  return stdout
}

async function step(title, action) {
  const begin = Date.now()
  const detail = await action()
  console.log(`ok  ${title}${detail ? ` (${detail})` : ''}  ${((Date.now() - begin) / 1000).toFixed(1)} s`)
}

function pack() {
  const [packed] = Object.values(
    JSON.parse(run('npm', ['pack', '--json', '--silent', '--ignore-scripts', '--pack-destination', temp], root)),
  )
  if (packed.unpackedSize > maxUnpackedBytes) {
    throw new Failed(`${packed.unpackedSize} bytes unpacked, at most ${maxUnpackedBytes} are allowed`)
  }
  return packed
}

/** Links in the packed documents must lead to packed files. */
function brokenLinks(files) {
  const packed = new Set(files.map(({ path }) => path))
  return [...packed]
    .filter((path) => path.endsWith('.md'))
    .flatMap((path) =>
      [...readFileSync(join(root, path), 'utf8').matchAll(/\]\((?!https?:|#)([^)#\s]+)/g)]
        .map(([, target]) => join(dirname(path), target))
        .filter((target) => !packed.has(target))
        .map((target) => `${path} links to ${target}`),
    )
}

/** Installs the tarball with its dependencies. rxjs is the one of this repository: everything in a project must share it. */
function install(tarball) {
  writeFileSync(join(temp, 'package.json'), '{ "name": "user", "private": true }')
  run('npm', ['install', '--no-audit', '--no-fund', '--prefer-offline', '--legacy-peer-deps', tarball])
  link('rxjs')
}

/** Makes a package of this repository available in the project. */
function link(name) {
  const path = join(temp, 'node_modules', name)
  mkdirSync(dirname(path), { recursive: true })
  symlinkSync(join(root, 'node_modules', name), path)
}

const namesOf = `(module) => Object.keys(module).filter((name) => !['default', 'module.exports', '__esModule'].includes(name)).sort()`

/** What each entry point exports, as \`import\` or \`require\` sees it. Each is loaded by a process of its own. */
function exportsOf({ name }, how) {
  // Outside a browser build Angular compiles its own libraries when they are loaded.
  const compiler = name.endsWith('/angular') ? `await import('@angular/compiler');` : ''
  const load = how === 'import' ? `await import('${name}')` : `require('${name}')`
  const file = how === 'import' ? 'load.mjs' : 'load.cjs'
  writeFileSync(join(temp, file), `${compiler}console.log(JSON.stringify((${namesOf})(${load})))`)
  const names = JSON.parse(run(process.execPath, [file]))
  if (names.length === 0) throw new Failed(`${how} '${name}': it exports nothing`)
  return names
}

function checkExports(entryPoint) {
  const imported = exportsOf(entryPoint, 'import')
  if (!entryPoint.dual) return `${imported.length} exports, ESM only`
  const required = exportsOf(entryPoint, 'require')
  if (`${required}` !== `${imported}`) throw new Failed(`import and require differ:\n${imported}\n${required}`)
  return `${imported.length} exports`
}

const strict = { strict: true, exactOptionalPropertyTypes: true, noUncheckedIndexedAccess: true, noEmit: true }

/** Compiles a program that imports the entry points. It fails when a declaration is missing, that is, when it is `any`. */
function compile(programs, options) {
  for (const [file, entries] of Object.entries(programs)) {
    const lines = entries.flatMap(({ name }, i) => [
      `import * as e${i} from '${name}'`,
      `export const known${i}: Known<typeof e${i}> = e${i}`,
      `export const names${i}: readonly (keyof Known<typeof e${i}>)[] = []`,
    ])
    writeFileSync(join(temp, file), ['type Known<T> = 0 extends 1 & T ? never : T', ...lines].join('\n'))
  }
  const compilerOptions = { ...strict, target: 'ES2022', lib: ['ES2022'], skipLibCheck: false, ...options }
  writeFileSync(join(temp, 'tsconfig.json'), JSON.stringify({ compilerOptions, files: Object.keys(programs) }))
  run(process.execPath, [createRequire(import.meta.url).resolve('typescript/bin/tsc')])
}

/** Both figures come from one process, and the least of several runs counts: other work on the machine only adds. */
function importCost() {
  writeFileSync(
    join(temp, 'cost.mjs'),
    `const cpuMs = () => { const { user, system } = process.cpuUsage(); return (user + system) / 1000 }
    const begin = cpuMs()
    await import('rxjs')
    const between = cpuMs()
    await import('${manifest.name}')
    console.log(JSON.stringify([between - begin, cpuMs() - between]))`,
  )
  const runs = Array.from({ length: 10 }, () => JSON.parse(run(process.execPath, ['cost.mjs'])))
  const [rxjsMs, ownMs] = [0, 1].map((i) => Math.min(...runs.map((cpuMs) => cpuMs[i])))
  const figures = `${ownMs.toFixed(0)} ms of CPU beyond the ${rxjsMs.toFixed(0)} ms of rxjs`
  if (ownMs > maxImportCost * rxjsMs) throw new Failed(`the import costs ${figures}: more than ${maxImportCost} of it`)
  return figures
}

/** Two nodes that share a value over each transport. It must end by itself: nothing that the library opened may remain. */
const cluster = `
import { createGossip, nssocketTransport, udpTransport } from '${manifest.name}'
import { firstValueFrom } from 'rxjs'

for (const create of [nssocketTransport, udpTransport]) {
  const start = async (name, seeds) => {
    const gossip = createGossip({ cluster: 'package', name, seeds }, { transport: create() })
    await gossip.start()
    return gossip
  }
  const ada = await start('ada', [])
  const bob = await start('bob', ['127.0.0.1:' + ada.address.port])
  const update = firstValueFrom(bob.updates$)
  ada.set('greeting', 'hello')
  const { peer, value } = await update
  if (peer !== 'ada' || value !== 'hello') throw new Error(JSON.stringify({ peer, value }))
  await Promise.all([ada.leave(), bob.leave()])
}
`

/** Runs the cluster, and loads every entry point, on the newest Node of a major version. */
function checkNode(major) {
  const node = run('npx', ['--yes', '--package', `node@${major}`, 'node', '--print', 'process.execPath']).trim()
  const forNode = entryPoints.filter(({ dual }) => dual)
  const imports = forNode.map(({ name }) => `await import('${name}')`)
  const requires = forNode.map(({ name }) => `require('${name}')`)
  writeFileSync(join(temp, 'all.mjs'), imports.join('\n'))
  writeFileSync(join(temp, 'all.cjs'), requires.join('\n'))
  writeFileSync(join(temp, 'cluster.mjs'), cluster)
  for (const file of ['all.mjs', 'all.cjs', 'cluster.mjs']) run(node, [file])
  return run(node, ['--version']).trim()
}

/** Vitest loads the tests as ES modules and this package as CommonJS. Virtual time works only if both get the same RxJS. */
function checkVitest() {
  copyFileSync(join(root, 'test/testing/marbles/service.test.ts'), join(temp, 'service.test.ts'))
  const report = run('npx', ['--yes', 'vitest@4.1.12', 'run', '--globals', '--reporter=json'])
  return `${JSON.parse(report).numPassedTests} tests`
}

async function main() {
  let packed
  await step('pack', () => {
    packed = pack()
    return `${packed.entryCount} files, ${(packed.unpackedSize / 1000).toFixed(0)} kB, ${(packed.size / 1000).toFixed(0)} kB to download`
  })
  await step('links in the documents', () => {
    const broken = brokenLinks(packed.files)
    if (broken.length > 0) throw new Failed(`these are not in the package:\n${broken.join('\n')}`)
  })
  const tarball = join(temp, packed.filename)
  await step('install the tarball in an empty project', () => install(tarball))

  // The other entry points are for frameworks and tests, whose types need those of Node anyway.
  const plain = entryPoints.filter(({ name }) => name === manifest.name)
  const dual = entryPoints.filter((entryPoint) => entryPoint.dual)
  await step('type-check a program without @types/node, for a bundler', () =>
    compile(
      { 'user.ts': plain },
      // rxjs needs the type of setTimeout, and `await using` that of Symbol.asyncDispose: without Node's types these have them.
      { module: 'ESNext', moduleResolution: 'bundler', types: [], lib: ['ES2022', 'DOM', 'ESNext.Disposable'] },
    ),
  )
  for (const name of Object.keys(manifest.peerDependencies)) if (name !== 'rxjs') link(name)
  for (const name of ['@types/node', '@angular/compiler']) link(name)
  const withoutFramework = dual.filter(({ name }) => !name.includes('/nestjs'))
  await step('type-check the declarations themselves', () =>
    compile({ 'user.mts': withoutFramework }, { module: 'NodeNext', types: ['node'] }),
  )
  await step('type-check ESM and CommonJS programs for Node', () =>
    compile(
      { 'user.mts': entryPoints, 'user.cts': dual },
      {
        module: 'NodeNext',
        types: ['node'],
        lib: ['ES2022', 'DOM', 'ESNext.Disposable'],
        skipLibCheck: true, // the declarations of the frameworks have errors of their own
      },
    ),
  )

  for (const entryPoint of entryPoints) await step(`load ${entryPoint.name}`, () => checkExports(entryPoint))
  await step('marble tests under Vitest', checkVitest)
  await step('import cost', importCost)
  await step('run the command', () => {
    const said = run(process.execPath, [join(temp, 'node_modules/.bin/grapevine-rx'), '--version'])
    if (said !== `${manifest.version}\n`) throw new Failed(`grapevine-rx --version says ${said}`)
  })

  for (const major of process.argv.slice(2)) await step(`run on Node ${major}`, () => checkNode(major))

  await step('publint', () => void run(bin('publint'), ['run', tarball, '--strict'], root))
  // The profile leaves out Node 10, which does not know `exports`. The entry point for browsers exists as ES modules only.
  const rules = ['--profile', 'node16', '--ignore-rules', 'cjs-resolves-to-esm']
  await step('attw', () => void run(bin('attw'), [tarball, '--no-emoji', ...rules], root))
}

try {
  await main()
} catch (error) {
  console.error(`FAILED  ${error instanceof Failed ? error.message : error.stack}`)
  process.exitCode = 1
}
