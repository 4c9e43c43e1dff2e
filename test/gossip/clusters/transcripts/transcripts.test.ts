import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { useUnshiftedSeeds } from '../../../support/unshifted-seeds.js'
import { Transcript } from './transcript.js'

/**
 * Whether to regenerate the golden files. Run `UPDATE_TRANSCRIPTS=1 npx jest test/gossip/clusters/transcripts`, and
 * review the diff before you commit.
 */
const isUpdate = process.env['UPDATE_TRANSCRIPTS'] === '1'

const expectFile = (name: string, { text }: Transcript): void => {
  const file = join(__dirname, `${name}.txt`)
  if (isUpdate) writeFileSync(file, text)
  expect(text).toBe(readFileSync(file, 'utf8'))
}

describe('golden transcripts (regenerate with UPDATE_TRANSCRIPTS=1)', () => {
  useUnshiftedSeeds()

  /** Starts a transcript with three nodes that have found each other. */
  const begin = (title: string) => {
    const transcript = new Transcript(title)
    transcript.note('The nodes find each other')
    const [ada, , cleo] = transcript.cluster.join('ada', 'bob', 'cleo')
    return { transcript, cluster: transcript.cluster, ada: ada.gossip, cleo: cleo.gossip }
  }

  it('match the messages and events of a write', () => {
    const { transcript, cluster, ada } = begin(
      'A write: it is pushed once. A node that misses the push pulls the write.',
    )
    transcript.note('ada sets load = 0.3', { messages: true })
    ada.set('load', 0.3)
    cluster.advanceBy(100)
    transcript.note('The link between ada and cleo breaks, and their indirect probes show that to bob')
    cluster.network.cut('ada', 'cleo')
    cluster.advanceBy(10_500)
    transcript.note('ada sets role = api', { messages: true })
    ada.set('role', 'api')
    cluster.advanceBy(100)
    expectFile('write', transcript)
  })

  it('match the messages and events of a failure', () => {
    const { transcript, cluster } = begin('A failure: probes, an indirect probe, and a suspicion that is not refuted.')
    transcript.note('cleo freezes', { messages: true })
    cluster.pause('cleo')
    cluster.advanceBy(8000)
    expectFile('failure', transcript)
  })

  it('match the events of a partition', () => {
    const { transcript, cluster, ada, cleo } = begin('A partition: both sides go on, and agree again when it is over.')
    transcript.note('No message gets to cleo or from her. Both sides write')
    cluster.network.partition(['cleo'])
    for (const node of [ada, cleo]) node.set('leader', node.name)
    cluster.advanceBy(20_000)
    transcript.note('The partition is over')
    cluster.network.heal()
    cluster.advanceBy(10_000)
    expectFile('partition', transcript)
  })

  it('match the events of a name conflict', () => {
    const { transcript, cluster } = begin(
      'A name conflict: two processes use the name "ada". The one that runs keeps it, and the new one stops.',
    )
    transcript.note('Another process starts as "ada", at another address')
    cluster.add('ada', { seeds: ['bob'], host: 'other-host' })
    cluster.advanceBy(10_000)
    expectFile('name-conflict', transcript)
  })
})
