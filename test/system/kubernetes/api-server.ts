/**
 * Sets up seed discovery through the Kubernetes API server, using the commands and manifest from the Kubernetes guide.
 */
import { fromGuide, replace } from './guides.js'
import { buildImage } from './images.js'
import { shell } from './programs.js'

const image = 'registry.example.com/orders:api-server'

const commands = (): string[] => fromGuide('kubectl create role').split('\n')

/** Returns the Deployment manifest. The first call also builds its image and creates its service account. */
export const apiServerDeployment = async (): Promise<string> => {
  if ((await shell('kubectl get serviceaccount orders --ignore-not-found')) === '') {
    await buildImage('api-server', image)
    await shell(commands()[0]!)
  }
  const manifest = replace(fromGuide('kind: Deployment'), /image: .*/, `image: ${image}`)
  return replace(manifest, /^( +)containers:/m, '$1serviceAccountName: orders\n$&')
}

/** Grants the service account permission to read the seeds, unless it already has it. */
export const grantRole = async (): Promise<void> => {
  if ((await shell('kubectl get role orders-seeds --ignore-not-found')) === '')
    await shell(commands().slice(1).join('\n'))
}
