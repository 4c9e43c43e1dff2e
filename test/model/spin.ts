/** Runs Spin on one variant of the model. */
import { cp } from 'node:fs/promises'
import { execa, execaSync } from 'execa'
import { succeeds } from '../support/processes.js'
import type { Variant } from './variants.js'

export type Outcome =
  | { readonly kind: 'holds'; readonly states: number }
  | { readonly kind: 'fails'; readonly states: number; readonly property: string; readonly steps: readonly string[] }
  | { readonly kind: 'incomplete'; readonly states: number; readonly output: string }

const debianPackages = ['spin', 'gcc', 'libc6-dev']
const maxMemoryMegabytes = 4000

const isInstalled = (): boolean => succeeds('spin', '-V') && succeeds('gcc', '--version')

/** Installs Spin and the C compiler that it needs, unless they exist. Throws if that is not possible. */
export const installSpin = (): void => {
  if (isInstalled()) return
  if (process.getuid?.() === 0 && succeeds('apt-get', '--version')) {
    console.log(`Installing ${debianPackages.join(', ')} with apt-get.`)
    execaSync('apt-get', ['update', '-qq'], { stdio: 'inherit', reject: false })
    execaSync('apt-get', ['install', '-yqq', '--no-install-recommends', ...debianPackages], {
      stdio: 'inherit',
      reject: false,
    })
  }
  if (isInstalled()) return
  throw new Error(`The model needs Spin and gcc. On Debian or Ubuntu: sudo apt install ${debianPackages.join(' ')}`)
}

const constantsOf = ({ bounds, without }: Variant): string[] => [
  `-DNAMES=${bounds.names}`,
  `-DFAILOVERS=${bounds.failovers}`,
  `-DCOMMANDS=${bounds.commands}`,
  `-DRESTARTS=${bounds.restarts}`,
  `-DLEAVES=${bounds.leaves}`,
  `-DSPARES=${bounds.spares}`,
  `-DFIRST_REPLICA_SET=${bounds.firstReplicaSet}`,
  `-DMAX_REPLICA_SET=${bounds.maxReplicaSet}`,
  `-DSHARED_EPOCH=${bounds.sharedEpoch}`,
  `-DRUNS=${bounds.runs}`,
  `-DWITHOUT=${without ?? 0}`,
]

const membersOf = (mask: number): number[] => [0, 1, 2, 3, 4].filter((member) => (mask & (1 << member)) !== 0)

/** The model prints a set as its bit mask in braces, so `{5}` becomes `{0, 2}`. */
const stepsOf = (replay: string): string[] =>
  replay
    .replace(/\{(\d+)\}/g, (_, mask: string) => `{${membersOf(Number(mask)).join(', ')}}`)
    .split('\n')
    .filter((line) => /^process \d/.test(line))

/** Explores all states of a variant, or stops at the first one that breaks a property. It writes only to `folder`. */
export const check = async (variant: Variant, folder: string, signal: AbortSignal): Promise<Outcome> => {
  const run = async (program: string, ...args: string[]): Promise<string> => {
    const { stdout } = await execa(program, args, { cwd: folder, cancelSignal: signal })
    return stdout
  }
  const spin = (...args: string[]): Promise<string> => run('spin', ...constantsOf(variant), ...args, 'shard.pml')

  await cp(new URL('.', import.meta.url), folder, { recursive: true })
  // Spin writes the verifier as a C program. -o2 keeps the variables that only the properties read.
  await spin('-o2', '-a')
  // A short search takes less time than the optimizer.
  const optimization = variant.isLong ? '-O1' : '-O0'
  const features = ['-DSAFETY', '-DNOREDUCE', '-DNOFAIR', `-DMEMLIM=${maxMemoryMegabytes}`]
  await run('gcc', '-w', optimization, ...features, '-o', 'pan', 'pan.c')
  // -E allows a run to end anywhere, -n omits the list of unreached code, and -w sizes the hash table.
  const output = await run('./pan', '-E', '-n', variant.isLong ? '-w25' : '-w21')

  const states = Number(/(\S+) states, stored/.exec(output)?.[1])
  const property = /assertion violated (\w+)/.exec(output)?.[1]
  if (property !== undefined) {
    const replay = await spin('-t', '-T')
    return { kind: 'fails', states, property, steps: stepsOf(replay) }
  }
  const isComplete = output.includes('errors: 0') && !/not completed|too small|out of memory|MEMLIM/.test(output)
  return isComplete ? { kind: 'holds', states } : { kind: 'incomplete', states, output }
}
