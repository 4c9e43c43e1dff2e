import { join } from 'node:path'
import { execaSync } from 'execa'

/** The scripts of the repository run in its root. */
export const exampleFolder = join(process.cwd(), 'examples/nest-and-angular')

/** Installs the built package in the example, as its users would. */
export const installExample = (): void => {
  execaSync(process.execPath, ['scripts/install-example.mjs', 'nest-and-angular'], { stdio: 'inherit' })
}

/** Builds the package and the example's server, without its page. */
export const buildServer = (): void => {
  execaSync('npm', ['run', 'build'], { stdio: 'inherit' })
  installExample()
  execaSync('npx', ['tsc', '--project', 'server'], { cwd: exampleFolder, stdio: 'inherit' })
}
