import { styleText } from 'node:util'
import { called, pad } from './timeline.js'

/** The demo's checklist. An item passes only if every relevant process confirms it. */
const claims = {
  found: 'five processes found each other through one seed',
  write: 'a write reached every process',
  came: 'an expiring key reached every process',
  went: 'the key expired on every process',
  failure: 'every survivor reported the killed process as failed',
  restart: 'its peers recognized it when it restarted',
  values: 'its new values replaced the old ones, and it caught up with its peers',
  left: 'every peer saw the seed leave, and it exited cleanly',
  polite: 'nobody reported the seed as failed',
  calm: 'no live process was declared failed',
} as const

export type Claim = keyof typeof claims

interface Row {
  readonly label: string
  readonly timesMs: readonly number[]
  readonly note: string
}

/** The measured times and the checklist. */
export class Results {
  readonly #rows: Row[] = []
  readonly #missing = new Map<Claim, readonly string[]>()

  /** Records the result of a claim. */
  check(claim: Claim, missing: readonly string[]): void {
    this.#missing.set(claim, missing)
  }

  measured(label: string, timesMs: readonly number[], note: string): void {
    this.#rows.push({ label, timesMs, note })
  }

  /** Returns the longest time recorded under a label. */
  longestMs(label: string): number {
    return Math.max(0, ...this.#rows.filter((row) => row.label === label).flatMap((row) => row.timesMs))
  }

  get ok(): boolean {
    return Object.keys(claims).every((claim) => this.#missing.get(claim as Claim)?.length === 0)
  }

  print(): void {
    console.log(`\n${styleText('bold', 'Timings')}`)
    console.log(styleText('dim', cells('', ['first', 'median', 'last'], '')))
    for (const { label, timesMs, note } of this.#rows) {
      console.log(cells(label, [Math.min(...timesMs), median(timesMs), Math.max(...timesMs)].map(inMs), note))
    }
    console.log(`\n${styleText('bold', 'Checklist')}`)
    for (const [claim, words] of Object.entries(claims)) {
      const missing = this.#missing.get(claim as Claim) ?? ['the demo did not get that far']
      console.log(`  ${missing.length === 0 ? styleText('green', '✓') : styleText('red', '✗')} ${words}`)
      for (const what of missing) console.log(`      ${styleText('red', what)}`)
    }
  }
}

const cells = (label: string, times: readonly string[], note: string): string =>
  `  ${pad(label, 28)}${times.map((time) => time.padStart(10)).join('')}   ${styleText('dim', note)}`

const inMs = (ms: number): string => (Number.isFinite(ms) ? `${Math.round(ms)} ms` : '-')

function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b)
  const half = Math.floor(sorted.length / 2)
  const [low = NaN, high = NaN] = sorted.length % 2 === 0 ? sorted.slice(half - 1) : [sorted[half], sorted[half]]
  return (low + high) / 2
}

/** Formats names as `ada, bob and cleo`. */
export function list(names: readonly string[]): string {
  const painted = names.map(called)
  return painted.length < 2 ? painted.join('') : `${painted.slice(0, -1).join(', ')} and ${painted.at(-1) ?? ''}`
}
