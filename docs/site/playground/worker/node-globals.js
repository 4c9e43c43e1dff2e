// Shims for the Node globals that the library uses.
export { Buffer } from 'buffer'

export const process = { env: {}, platform: 'browser' }
