import { join } from 'node:path'
import { execaSync } from 'execa'

/** The example's directory. This relies on npm scripts running from the repository root. */
export const exampleFolder = join(process.cwd(), 'examples/nest-and-angular')

/** Installs the built package into the example, the way a user would. */
export const installExample = (): void => {
  execaSync(process.execPath, ['scripts/install-example.mjs', 'nest-and-angular'], { stdio: 'inherit' })
}

/** Builds the package and the example's server, but not its front end. */
export const buildServer = (): void => {
  execaSync('npm', ['run', 'build'], { stdio: 'inherit' })
  installExample()
  execaSync('npx', ['tsc', '--project', 'server'], { cwd: exampleFolder, stdio: 'inherit' })
}
