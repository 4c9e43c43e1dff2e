// Writes results to the measurements page, for the benchmarks and for the chaos, soak and Kubernetes tests.
import { readFileSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { resolve } from 'node:path'
import { execaSync } from 'execa'
import { markdown, paragraphs } from '../lib/report.js'
import { excerptOf } from './excerpts.js'

export const measurementsPage = 'docs/reference/measurements.md'
/** Holds each block's `Origin`, by the block's name. */
export const originsFile = 'bench/measurements/origins.json'
/** The repository, which is the working directory at startup. The Kubernetes test changes directory later. */
const root = process.cwd()

/** Which code a result measured, when, and on what. Anything that wasn't recorded is missing. */
export interface Origin {
  /** The last commit that changed the library or its dependencies. */
  readonly commit?: string
  readonly date?: string
  readonly machine: string
}

/** The paths that determine what the library does. Committing one result mustn't give the next another origin. */
const libraryPaths = ['src', 'package.json', 'package-lock.json']

/** Returns the origin of a run. Call it before the run starts, since the checkout may move on in the meantime. */
export const currentOrigin = (): Required<Origin> => ({
  commit: execaSync('git', ['log', '-1', '--format=%H', '--', ...libraryPaths], { cwd: root }).stdout.slice(0, 8),
  date: new Date().toISOString().slice(0, 10),
  machine: `Node ${parseInt(process.versions.node)}, ${availableParallelism()} cores`,
})

/** Replaces the text between `<!-- NAME -->` and the next `<!-- end -->`. Throws if the page lacks these markers. */
export const withResult = (page: string, name: string, result: string): string => {
  const block = new RegExp(`(?<=<!-- ${name} -->).*?(?=<!-- end -->)`, 's')
  if (!block.test(page)) throw new Error(`the page has no block from <!-- ${name} --> to <!-- end -->`)
  return page.replace(block, () => `\n\n${result}\n\n`)
}

const distinct = (values: readonly (string | undefined)[]): string[] =>
  [...new Set(values.filter((value) => value !== undefined))].sort()

/** Says where the results come from: in a sentence if they share a commit and machine, and otherwise in a table. */
export const describeOrigins = (origins: Readonly<Record<string, Origin>>): string => {
  const machines = distinct(Object.values(origins).map(({ machine }) => machine))
  const isOneMachine = machines.length === 1
  const namesByLabel = new Map<string, string[]>()
  for (const [name, { commit = 'not recorded', machine }] of Object.entries(origins)) {
    const label = isOneMachine ? commit : `${commit} (${machine})`
    namesByLabel.set(label, [...(namesByLabel.get(label) ?? []), name])
  }
  const dates = distinct(Object.values(origins).map(({ date }) => date))
  const when = dates.length === 1 ? `on ${dates[0]}` : `between ${dates[0]} and ${dates.at(-1)}`
  const summary = `The tables were measured ${when}${isOneMachine ? ` (${machines[0]})` : ''}`
  if (namesByLabel.size === 1) return `${summary}, with the library at commit ${[...namesByLabel.keys()][0]}.`
  // The largest group comes last, and needs no list.
  const groups = [...namesByLabel].sort(([, one], [, other]) => one.length - other.length)
  const rows = groups.map(([label, names], i) => [
    label,
    i === groups.length - 1 ? 'all others' : names.map((name) => `\`${name}\``).join(', '),
  ])
  return paragraphs(`${summary}, with the library at these commits:`, markdown(['commit', 'results'], rows))
}

export interface Measurement {
  /** The name of its block on the page. */
  readonly name: string
  /** The full report, in Markdown. */
  readonly report: string
  /** The command that repeats it. */
  readonly command: string
  readonly origin: Origin
}

/** Replaces a measurement's block on the page with an excerpt of its report, and updates the page's origins. */
export const writeMeasurement = ({ name, report, command, origin }: Measurement): void => {
  const pagePath = resolve(root, measurementsPage)
  const originsPath = resolve(root, originsFile)
  const origins = { ...(JSON.parse(readFileSync(originsPath, 'utf8')) as Record<string, Origin>), [name]: origin }
  const block = paragraphs(excerptOf(name, report), `\`${command}\``)
  const page = withResult(readFileSync(pagePath, 'utf8'), name, block)
  writeFileSync(pagePath, withResult(page, 'origins', describeOrigins(origins)))
  writeFileSync(originsPath, `${JSON.stringify(origins, undefined, 2)}\n`)
}
