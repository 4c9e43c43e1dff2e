// npm run soak: see docs/internals/soak.md.
import { commandOf, parseFlags } from './flags.js'
import { Soak } from './soak.js'

const flags = parseFlags(process.argv.slice(2))
const soak = new Soak(flags)

// This also follows an error that nobody has caught.
process.on('exit', (code) => {
  if (code !== 0) console.log(`This run has failed. To repeat it: ${commandOf(flags)}`)
})

console.log(`\n${await soak.run()}\n`)
for (const [kind, count] of soak.problems) console.log(`Problems of the kind "${kind}": ${count}`)
if (soak.problems.size === 0) console.log('This run has passed.')
else process.exitCode = 1
