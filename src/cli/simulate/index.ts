export { simulateCommand } from './command.js'
export { missingFlags, respawn } from './respawn.js'
