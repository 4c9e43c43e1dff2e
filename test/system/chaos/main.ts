// Entry point for `npm run chaos`. See docs/internals/how-the-library-is-tested.md.
import { parseFlags, runChaosTest } from './chaos-test.js'

// Child processes are killed in an `exit` listener, which wouldn't run if we left signals to their default handlers.
process.on('SIGINT', () => process.exit(130))
process.on('SIGTERM', () => process.exit(143))

process.exitCode = (await runChaosTest(parseFlags(process.argv.slice(2)))) ? 0 : 1
