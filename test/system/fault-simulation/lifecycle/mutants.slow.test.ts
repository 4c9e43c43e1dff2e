import { resolve } from 'node:path'
import { build, type Plugin } from 'esbuild'
import { execa } from 'execa'
import { type Mutant, mutatedSources } from '../mutants/mutants.js'
import type { HistoryKind } from './search.js'

const mutants: readonly (Mutant & { readonly kind: HistoryKind; readonly rule: string })[] = [
  {
    name: 'leave-awaits-no-acknowledgment',
    file: 'leaving/flush.ts',
    text: 'fitsInGoodbye(state) || !mayAnnounce(state)',
    replacement: 'true',
    kind: 'leaves',
    rule: 'every peer that can take the last writes gets them',
  },
  {
    name: 'leave-reports-no-writes',
    file: 'leaving/goodbye.ts',
    text: 'reportUnconfirmed(state, recipients)',
    replacement: '',
    kind: 'leaves',
    rule: 'the writer reports the writes that reach no peer',
  },
  {
    name: 'ready-without-the-members',
    file: '../node/runtime/status.ts',
    text: ' && this.knowsMembers',
    replacement: '',
    kind: 'starts',
    rule: "a ready node has every running member's keys",
  },
  {
    name: 'partial-copy-passes-for-whole',
    file: 'state/maps/copy.ts',
    text: 'delta.wholeAtVersion ?? 0',
    replacement: '0',
    kind: 'joins',
    rule: "a ready node has every running member's keys",
  },
  {
    name: 'joiner-introduces-itself-as-ready',
    file: 'joining/joining.ts',
    text: 'mayIntroduceUs && !isFromMember',
    replacement: 'false',
    kind: 'starts',
    rule: 'no node is seen as ready before it has the keys',
  },
  {
    name: 'reader-asks-for-no-expiries',
    file: 'expiry/abandoned-leases.ts',
    text: 'maxWriters = 3',
    replacement: 'maxWriters = 0',
    kind: 'backlogs',
    rule: 'an abandoned lease expires promptly',
  },
  {
    name: 'backlog-tolerates-no-pause',
    file: 'state/maps/expiry-holds.ts',
    text: "writer.status === 'alive' ? settings.pauseToleranceMs : 0",
    replacement: '0',
    kind: 'backlogs',
    rule: "a renewed lease doesn't expire",
  },
]

test.each(mutants)(
  'random $kind catch the mutant $name',
  async (mutant) => {
    const sources = mutatedSources(mutant)
    const mutate: Plugin = {
      name: 'mutate',
      setup: (bundler) =>
        bundler.onLoad({ filter: /\.ts$/ }, ({ path }) => {
          const contents = sources.get(path)
          return contents === undefined ? undefined : { contents, loader: 'ts' }
        }),
    }
    const outfile = resolve(`node_modules/.cache/mutants/${mutant.name}.mjs`)
    const contents = `import { isViolated } from './search.js'
      process.stdout.write(String(isViolated('${mutant.kind}', 100, ${JSON.stringify(mutant.rule)})))`
    const stdin = { contents, resolveDir: __dirname }
    await build({
      stdin,
      bundle: true,
      platform: 'node',
      format: 'esm',
      packages: 'external',
      plugins: [mutate],
      outfile,
    })
    expect((await execa(process.execPath, [outfile])).stdout).toBe('true')
  },
  120_000,
)
