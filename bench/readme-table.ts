import type { ReadmeMeasures, ReadmePlan } from './readme-example.js'
import { markdown, milliseconds, ratio, seconds, titles } from './show.js'
import { median } from './stats.js'

/** All runs of the example with one package. */
export interface ReadmeResults {
  readonly system: ReadmePlan['system']
  readonly runs: readonly ReadmeMeasures[]
}

/** The medians of both packages, and their ratio. */
export const readmeTable = (results: readonly ReadmeResults[]): string => {
  const row = (title: string, of: (run: ReadmeMeasures) => readonly number[], show: (value: number) => string) => {
    const [ours, old] = results.map(({ runs }) => median(runs.flatMap(of))) as [number, number]
    return [title, show(ours), show(old), ratio(old / ours)]
  }
  const header = ['', ...results.map(({ system }) => titles[system]), `${titles.ancestor} / ${titles.ours}`]
  return markdown(header, [
    row('the last peer sees an update', ({ lastPeerMs }) => lastPeerMs, seconds),
    row('CPU of the process', ({ cpuMs }) => [cpuMs], milliseconds),
  ])
}
