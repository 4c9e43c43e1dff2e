/** Builds images with buildah and loads them onto each machine, because the sandbox can't reach a registry. */
import { rmSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { machines, pauseImage } from './machines.js'
import { shell } from './programs.js'
import { tools } from './tools.js'

const buildah = 'TMPDIR=$PWD buildah --root "$PWD/images" --runroot /run/buildah --storage-driver overlay'
const quietly = '--quiet --signature-policy policy.json'

/** Builds the pause image, which holds a pod's namespaces, and the base image for the guide's Dockerfile. */
export const buildBaseImages = async (): Promise<void> => {
  writeFileSync('policy.json', JSON.stringify({ default: [{ type: 'insecureAcceptAnything' }] }))
  await commitFolder(tools.nodeImage, 'docker.io/library/node:26-slim', 'node')
  await commitFolder(tools.pauseImage, pauseImage, 'sleep 1000000')
  await load(pauseImage)
}

/**
 * Builds the Dockerfile in a folder. Its `npm ci` uses the packages that were fetched and packed for `createProject`.
 */
export const buildImage = async (folder: string, name: string): Promise<void> => {
  const registry = await shell('npm config get registry')
  writeFileSync('npmrc', `offline=true\naudit=false\nupdate-notifier=false\ncache=/npm-cache\nregistry=${registry}\n`)
  const mounts = [
    `${tools.npmCache}:/npm-cache`,
    `${resolve('npmrc')}:/root/.npmrc`,
    `${resolve('packages')}:/packages`,
  ]
  const flags = `--isolation chroot --network host --pull-never ${mounts.map((mount) => `-v '${mount}'`).join(' ')}`
  await shell(`${buildah} build ${quietly} ${flags} --tag ${name} ${folder}`)
  await load(name)
}

const commitFolder = (folder: string, name: string, command: string): Promise<string> =>
  shell(`
    container=$(${buildah} from ${quietly} scratch)
    cp -a '${folder}/.' "$(${buildah} mount $container)"
    ${buildah} config --env PATH=/usr/local/bin:/usr/bin:/bin --cmd '${command}' $container
    ${buildah} commit ${quietly} --rm $container ${name}`)

const load = async (name: string): Promise<void> => {
  await shell(`${buildah} push ${quietly} ${name} docker-archive:image.tar:${name}`)
  await Promise.all(machines.map((machine) => machine.importImage('image.tar')))
  rmSync('image.tar')
}
