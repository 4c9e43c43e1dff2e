// npm run drill: see docs/internals/drill.md.
import { drill, parseFlags } from './drill.js'

// The processes of the drill end in a listener of `exit`, which a signal alone would skip.
process.on('SIGINT', () => process.exit(130))
process.on('SIGTERM', () => process.exit(143))

process.exitCode = (await drill(parseFlags(process.argv.slice(2)))) ? 0 : 1
