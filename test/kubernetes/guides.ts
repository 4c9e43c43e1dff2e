/** The files and commands of the Docker and Kubernetes guides. The chaos test has no copy of them. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { transformSync } from 'esbuild'
import { execaSync } from 'execa'
import { blocksOf, blockWith, read, root } from '../docs/support.js'
import { tools } from './tools.js'

const dockerGuide = 'docs/guides/docker.md'
export const kubernetesGuide = 'docs/guides/kubernetes.md'

/** The block of the Kubernetes guide that contains this text. */
export const fromGuide = (text: string): string => blockWith(kubernetesGuide, text)

export const allManifests = (): string =>
  blocksOf(kubernetesGuide)
    .flatMap(({ code }) => (code.startsWith('apiVersion:') ? code : []))
    .join('---\n')

/** Throws if the guide no longer has the part that the chaos test changes. */
export const replace = (code: string, part: string | RegExp, replacement: string): string => {
  const hasPart = typeof part === 'string' ? code.includes(part) : part.test(code)
  if (!hasPart) throw new Error(`the chaos test expects ${part} in this block of a guide:\n${code}`)
  return code.replace(part, replacement)
}

/** Where the pods get their seeds from. Each source has a project folder of this name, and an image. */
export type SeedSource = 'dns' | 'api-server'

const compile = (typescript: string): string => transformSync(typescript, { loader: 'ts' }).code

/** Packs the built library, and application.ts as a second package, so that the Dockerfile needs no further line for it. */
export const packPackages = (folder: string): void => {
  const packages = join(folder, 'packages')
  const application = join(folder, 'application')
  for (const path of [packages, application]) mkdirSync(path)
  const manifest = { name: 'application', version: '1.0.0', type: 'module', exports: './index.js' }
  writeFileSync(join(application, 'package.json'), JSON.stringify(manifest))
  writeFileSync(join(application, 'index.js'), compile(read('test/kubernetes/application.ts')))
  execaSync('npm', ['pack', '--ignore-scripts', '--silent', root, application], { cwd: packages })
}

/** Follows the Docker guide in an empty folder. Only its request handler and its start-up work are those of application.ts. */
export const createProject = (folder: string, source: SeedSource): void => {
  let commands = replace(blockWith(dockerGuide, 'npm init'), 'install grapevine-rx', 'install ../packages/*.tgz')
  let server = `import * as application from 'application'\n${blockWith(dockerGuide, '// server.mjs')}`
  server = replace(server, /= createServer\(.*/, '= createServer(application.createHandler(gossip))')
  server = replace(server, 'server.listen(', 'await application.connectToDatabase()\n$&')
  if (source === 'api-server') {
    commands += fromGuide('npm install @kubernetes')
    server = compile(fromGuide('const podsOf')) + replace(server, 'process.env.GOSSIP_SEEDS', "podsOf('orders-gossip')")
  }
  const cwd = join(folder, source)
  mkdirSync(cwd)
  writeFileSync(join(cwd, 'server.mjs'), server)
  writeFileSync(join(cwd, 'Dockerfile'), blockWith(dockerGuide, '# Dockerfile'))
  // The build of the image has no network. So `npm ci` runs here first, and leaves all that it needs in the cache.
  const npmSettings = { npm_config_cache: tools.npmCache, npm_config_prefer_offline: 'true', npm_config_audit: 'false' }
  execaSync('bash', ['-ec', `${commands}npm ci --omit=dev`], { cwd, env: { ...process.env, ...npmSettings } })
}
