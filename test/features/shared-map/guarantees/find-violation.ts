// Prints the first violation of a property. Arguments: the start of its title, and optionally a seed and a run count.
import fc from 'fast-check'
import { properties } from './properties.js'

const [start = '', seed = 1, numRuns = 40] = process.argv.slice(2)
const [, property] = Object.entries(properties).find(([title]) => title.startsWith(start))!
const result = await fc.check(property, { seed: Number(seed), numRuns: Number(numRuns), endOnFailure: true })
console.log(result.failed ? `${String(result.errorInstance)} in ${JSON.stringify(result.counterexample)}` : 'none')
