import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { execa } from 'execa'
import type * as Testing from '../../src/tools/testing/index.js'
import { mediansByCheckout, milliseconds, paragraphs, type Run, sampleCheckouts, seconds } from '../lib/report.js'

const rows = {
  marbleMs: ['one more marble test', milliseconds],
  hourOf3Ms: ['an idle hour with 3 nodes', seconds],
  hourOf10Ms: ['an idle hour with 10 nodes', seconds],
  hourOf50Ms: ['an idle hour with 50 nodes', seconds],
} as const
type Figures = Record<keyof typeof rows, number>

/** Measures what simulations cost under Jest's default configuration, and in plain Node. */
export const run: Run = async (options) => {
  const tableFor = async (runner: Runner) =>
    mediansByCheckout(
      rows,
      await sampleCheckouts(options, (checkout) => inProject(checkout, runner, options.quick ? 1 : 20)),
    )
  return paragraphs(
    'Each figure is CPU time in a warm process. The marble test has three nodes and a crash, and covers 26 virtual seconds. The hours are extrapolated from shorter simulations.',
    "Under Jest's default configuration:",
    await tableFor('jest'),
    'In plain Node:',
    await tableFor('node'),
  )
}

type Runner = 'jest' | 'node'

/**
 * Runs `measure` in a new project that has the checkout's build installed. Our own Jest config would hide what users
 * pay, because it makes globals faster to read and loads a bundled RxJS.
 */
const inProject = async (checkout: string, runner: Runner, repeats: number): Promise<Figures> => {
  const cwd = mkdtempSync(join(tmpdir(), 'grapevine-rx-bench-'))
  try {
    install(checkout, cwd)
    const figures = `(${measure.toString()})(require('grapevine-rx/testing'), ${repeats})`
    const save = `require('node:fs').writeFileSync('figures.json', JSON.stringify(${figures}))`
    writeFileSync(join(cwd, 'simulate.test.js'), runner === 'jest' ? `test('simulate', () => ${save})` : save)
    const program = runner === 'jest' ? resolve('node_modules/jest/bin/jest.js') : 'simulate.test.js'
    await execa(process.execPath, [program], { cwd })
    return JSON.parse(readFileSync(join(cwd, 'figures.json'), 'utf8')) as Figures
  } finally {
    rmSync(cwd, { recursive: true, force: true })
  }
}

/** Copies the package, since Jest follows links and only treats files under `node_modules` as dependencies. */
const install = (checkout: string, project: string): void => {
  writeFileSync(join(project, 'package.json'), '{}')
  for (const path of ['package.json', 'dist'])
    cpSync(join(checkout, path), join(project, 'node_modules/grapevine-rx', path), { recursive: true })
  const { dependencies } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8')) as { dependencies: object }
  for (const name of ['rxjs', ...Object.keys(dependencies)]) {
    const link = join(project, 'node_modules', name)
    mkdirSync(dirname(link), { recursive: true })
    symlinkSync(resolve(checkout, 'node_modules', name), link, 'junction')
  }
}

/** This function's source is copied into the project, so it can't use anything else from this file. */
const measure = ({ SimulatedCluster, withCluster }: typeof Testing, repeats: number): Figures => {
  /** Returns the mean CPU time of a call, after as many calls to warm up. */
  const cpuMsOf = (work: () => void): number => {
    for (let count = 0; count < repeats; count++) work()
    const start = process.cpuUsage()
    for (let count = 0; count < repeats; count++) work()
    const { user, system } = process.cpuUsage(start)
    return (user + system) / 1000 / repeats
  }
  const marbleTest = (): void =>
    withCluster({ nodes: ['a', 'b', 'c'], columnMs: 1000 }, ({ cluster, timeline, expectStream }) => {
      const failures = expectStream(cluster.gossip('b').failures$, { withinMs: 10_000 })
      timeline('              ---k----------------------', { k: () => cluster.crash('a') })
      failures.toMatchObject('---f----------------------', { f: { peer: 'a:7000' } })
    })
  const hourMs = (size: number, stepMs: number): number => {
    const cluster = new SimulatedCluster()
    cluster.startMany(Array.from({ length: size }, (_, index) => `n${index}`))
    cluster.runUntilSettled()
    return cpuMsOf(() => cluster.advanceBy(stepMs)) * (3_600_000 / stepMs)
  }
  return {
    marbleMs: cpuMsOf(marbleTest),
    hourOf3Ms: hourMs(3, 120_000),
    hourOf10Ms: hourMs(10, 15_000),
    hourOf50Ms: hourMs(50, 2000),
  }
}
