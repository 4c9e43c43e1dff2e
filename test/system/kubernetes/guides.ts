/**
 * Reads files and commands directly from the Kubernetes and deploys guides, so the chaos test needs no copies.
 */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { transformSync } from 'esbuild'
import { execaSync } from 'execa'
import { blocksOf, blockWith, read, root } from '../../docs/support.js'
import { tools } from './tools.js'

const kubernetesGuide = 'docs/guides/kubernetes.md'

/** Returns the code block in the Kubernetes guide that contains this text. */
export const fromGuide = (text: string): string => blockWith(kubernetesGuide, text)

export const fromDeploysGuide = (text: string): string => blockWith('docs/guides/deploys.md', text)

export const allManifests = (): string =>
  blocksOf(kubernetesGuide)
    .flatMap(({ code }) => (code.startsWith('apiVersion:') ? code : []))
    .join('---\n')

/** Replaces part of a guide's code block. Throws if the block no longer contains that part. */
export const replace = (code: string, part: string | RegExp, replacement: string): string => {
  const hasPart = typeof part === 'string' ? code.includes(part) : part.test(code)
  if (!hasPart) throw new Error(`the chaos test expects ${part} in this block of a guide:\n${code}`)
  return code.replace(part, replacement)
}

/**
 * The name of a project, which is also its folder. Each project has its own image. `dns` and `api-server` are the
 * deploys guide's Docker server, named for where it gets its seeds. `invoices` is that guide's API and worker.
 */
export type Project = 'dns' | 'api-server' | 'invoices'

const compile = (typescript: string): string => transformSync(typescript, { loader: 'ts' }).code

/**
 * Packs the built library, and packs application.ts as a second package so that the Dockerfile needs no extra line for
 * it.
 */
export const packPackages = (folder: string): void => {
  const packages = join(folder, 'packages')
  const application = join(folder, 'application')
  for (const path of [packages, application]) mkdirSync(path)
  const manifest = {
    name: 'application',
    version: '1.0.0',
    type: 'module',
    exports: './index.js',
    dependencies: { pg: '8' },
  }
  writeFileSync(join(application, 'package.json'), JSON.stringify(manifest))
  writeFileSync(join(application, 'index.js'), compile(read('test/system/kubernetes/application.ts')))
  execaSync('npm', ['pack', '--ignore-scripts', '--silent', root, application], { cwd: packages })
}

/** The commands that set up a project, and its files by name. */
interface Recipe {
  readonly commands: string
  readonly files: Readonly<Record<string, string>>
}

/** Returns the guide's Docker project, with only the request handler and startup work taken from application.ts. */
const ordersRecipe = (project: Project): Recipe => {
  let commands = fromDeploysGuide('@prometheus-io/client')
  let server = `import * as application from 'application'\n${fromDeploysGuide('// server.mjs')}`
  server = replace(server, /= createServer\(.*/, '= createServer(application.createHandler(gossip))')
  server = replace(server, 'server.listen(', 'await application.connectToDatabase()\n$&')
  if (project === 'api-server') {
    commands += fromGuide('npm install @kubernetes')
    server = compile(fromGuide('const podsOf')) + replace(server, 'process.env.GOSSIP_SEEDS', "podsOf('orders-gossip')")
  }
  return { commands, files: { 'server.mjs': server, Dockerfile: fromDeploysGuide('# Dockerfile') } }
}

const invoicesRecipe = (): Recipe => ({
  commands: replace(fromDeploysGuide('mkdir invoices'), /^mkdir invoices\W+cd invoices\n/, ''),
  files: {
    'app.mjs': fromDeploysGuide('// app.mjs'),
    'invoices.yaml': fromDeploysGuide('# invoices.yaml'),
    Dockerfile: replace(fromDeploysGuide('# Dockerfile'), /server\.mjs/g, 'app.mjs'),
  },
})

/** Creates a project in a new folder by following its guide. */
export const createProject = (folder: string, project: Project): void => {
  const { commands, files } = project === 'invoices' ? invoicesRecipe() : ordersRecipe(project)
  const cwd = join(folder, project)
  mkdirSync(cwd)
  for (const [name, content] of Object.entries(files)) writeFileSync(join(cwd, name), content)
  const withTarball = replace(commands, 'cp ../', 'cp ../packages/')
  const install = replace(withTarball, 'npm install ./', 'npm install ../packages/application-*.tgz ./')
  // The image build has no network access, so run `npm ci` here first to fill the cache with everything it needs.
  const npmSettings = { npm_config_cache: tools.npmCache, npm_config_prefer_offline: 'true', npm_config_audit: 'false' }
  execaSync('bash', ['-ec', `${install}npm ci --omit=dev`], { cwd, env: { ...process.env, ...npmSettings } })
}
