// npm run chaos: see docs/internals/chaos-test.md.
import { parseFlags, runChaosTest } from './chaos-test.js'

// The processes of the chaos test end in a listener of `exit`, which a signal alone would skip.
process.on('SIGINT', () => process.exit(130))
process.on('SIGTERM', () => process.exit(143))

process.exitCode = (await runChaosTest(parseFlags(process.argv.slice(2)))) ? 0 : 1
