import { resolve } from 'node:path'
import { runMutant } from '../../../system/fault-simulation/mutants/run.js'

const mutants = [
  {
    name: 'seal-does-not-wait',
    file: 'shared-map/replication/handover.ts',
    text: 'count > this.#lastHandedOver',
    replacement: 'false',
    property: 'a leaving node',
    violation: 'accepted writes were lost',
  },
  {
    name: 'sealed-map-accepts-writes',
    file: 'shared-map/replica.ts',
    text: 'if (!this.#handover.isSealed) return',
    replacement: 'if (true) return',
    property: 'a leaving node',
    violation: 'accepted writes were lost',
  },
  {
    name: 'messages-arrive-after-the-seal',
    file: 'messages/delivery/inbox.ts',
    text: 'this.#isShut = true',
    replacement: '',
    property: 'a leaving node',
    violation: 'a subscriber or handover was refused',
  },
  {
    name: 'cut-off-replica-confirms',
    file: 'shared-map/replicated.ts',
    text: 'storage === undefined && replicaSet.isCutOff',
    replacement: 'false',
    property: 'replicated()',
    violation: 'only the writer has the confirmed',
  },
  {
    name: 'partial-copy-is-ready',
    file: 'shared-map/replication/first-copy.ts',
    text: '[...live.values(), ...unreachable]',
    replacement: '[...live.values()]',
    property: 'neither',
    violation: 'b became ready with part of the map',
  },
  {
    name: 'joiner-trusts-a-copier',
    file: 'shared-map/replication/first-copy.ts',
    text: ' || this.#awaitedCopiers.length > 0',
    replacement: '',
    property: 'neither',
    violation: 'became ready with part of the map',
  },
  {
    name: 'loading-map-says-unset',
    file: 'shared-map/create-shared-map.ts',
    text: '!values.isReady && !isKnown(key)',
    replacement: 'false',
    property: 'neither',
    violation: 'says that a key is unset',
  },
  {
    name: 'loading-presence-says-offline',
    file: 'presence/create-presence.ts',
    text: 'hasLoaded || mayBePartial',
    replacement: 'true',
    property: 'neither',
    violation: 'says that a user is offline',
  },
]

test.each(mutants)(
  'the properties catch the mutant $name',
  async (mutant) => {
    const file = resolve('src/features', mutant.file)
    const entryPoints = ['test/features/shared-map/guarantees/find-violation.ts']
    expect(await runMutant({ ...mutant, file }, { entryPoints }, [mutant.property])).toContain(mutant.violation)
  },
  120_000,
)
