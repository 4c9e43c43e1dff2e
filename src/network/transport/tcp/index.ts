export { nssocketTransport, type TlsOption } from './transport.js'
export { nssocketDefaults, type NssocketTransportOptions } from './options.js'
export type { TlsCredentials } from './tls/credentials.js'
