// The globals of Node that the library reads.
export { Buffer } from 'buffer'

export const process = { env: {}, platform: 'browser' }
