import { execaSync } from 'execa'
import { mediansByCheckout, milliseconds, paragraphs, ratio, type Run, sampleCheckouts } from '../lib/report.js'

const rows = {
  rxjsMs: ['import RxJS', milliseconds],
  ownMs: ['then import grapevine-rx', milliseconds],
  share: ['grapevine-rx / RxJS', ratio],
} as const
type Figures = Record<keyof typeof rows, number>

/**
 * The program to measure. It runs in a fresh process, so the benchmark's own imports can't preload Node's built-in
 * modules.
 */
const program = `
  const cpuMs = () => { const { user, system } = process.cpuUsage(); return (user + system) / 1000 }
  const startMs = cpuMs()
  await import('rxjs')
  const rxjsMs = cpuMs() - startMs
  await import('grapevine-rx')
  const ownMs = cpuMs() - startMs - rxjsMs
  console.log(JSON.stringify({ rxjsMs, ownMs, share: ownMs / rxjsMs }))`

/** Measures the CPU time that importing the main entry point adds to a process's startup. */
export const run: Run = async (options) => {
  const results = await sampleCheckouts({ ...options, runs: 7 * options.runs }, async (cwd) => {
    const { stdout } = execaSync(process.execPath, ['--input-type=module', '--eval', program], { cwd })
    return JSON.parse(stdout) as Figures
  })
  return paragraphs('Each sample measures CPU time in a new process.', mediansByCheckout(rows, results))
}
