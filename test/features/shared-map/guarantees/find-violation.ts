// Prints the first violation of a property. Arguments: the start of its title, and optionally a seed and a run count.
import * as fc from 'fast-check'
import { properties } from './properties.js'

const [start = '', seed = 1, numRuns = 40] = process.argv.slice(2)
const [, property] = Object.entries(properties).find(([title]) => title.startsWith(start))!
const onAllRunsComplete = ({ failed, errorInstance, counterexample }: fc.RunDetails<[unknown]>): void =>
  console.log(failed ? `${String(errorInstance)} in ${JSON.stringify(counterexample)}` : 'none')
const parameters = { seed: Number(seed), numRuns: Number(numRuns), endOnFailure: true, noDefaultPlugins: true }
await fc.assert(property, { ...parameters, plugins: [() => ({ onAllRunsComplete })] })
