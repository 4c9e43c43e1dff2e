import { generateKey } from '../../src/gossip/network/security/keyring.js'
import { makeAuthority } from '../../test/gossip/network/security/certificates.js'
import type { NodeSetup } from '../idle/node.js'
import { measureIdle, nodeGroup } from '../idle/processes.js'
import { markdown, mean, megabytes, milliseconds, paragraphs, ratioOfMeans, type Run } from '../lib/report.js'

export const run: Run = async (runOptions) => {
  const options = { encryptionKeys: [generateKey()] }
  const tls = await (await makeAuthority()).issue('node')
  // The plain variant must come first, because it's the baseline.
  const variants: readonly (NodeSetup & { readonly title: string })[] = [
    { title: 'plain' },
    { title: 'with a key', options },
    { title: 'with certificates', tls },
  ]
  const { costs, method } = await measureIdle(variants.map(nodeGroup), runOptions)
  const rows = variants.map(({ title }, i) => {
    const cost = costs[i]!
    const plain = costs[0]!
    const ratio = cost === plain ? '' : ratioOfMeans(cost.cpuMsPerSecond, plain.cpuMsPerSecond)
    return [title, milliseconds(mean(cost.cpuMsPerSecond)), ratio, megabytes(cost.privateBytes)]
  })
  return paragraphs(
    `${method} The margins are two standard errors.`,
    markdown(['cluster', 'CPU per second', 'ratio to plain', 'private memory'], rows),
  )
}
