// A process with no server, and a timer that would keep it alive. Its arguments are a scenario name followed by seeds.
import { setTimeout as delay } from 'node:timers/promises'
import { NEVER } from 'rxjs'
import { createGossip, type ShutdownOptions, shutDownOnSignal } from '../../../src/gossip/index.js'

const [scenario = '', ...seeds] = process.argv.slice(2)
const gossip = createGossip({
  cluster: 'test',
  seeds,
  advertise: scenario === 'in a network' ? '192.0.2.1' : undefined,
  encryptionKeys: ['plain'],
})
const keepAlive = setInterval(() => undefined, 1000)

const cleanup = async (): Promise<void> => {
  await delay(10)
  console.log(`cleaned up when ${gossip.status}`)
}

const fail = (): never => {
  throw new Error('the pool is broken')
}

const options: Record<string, ShutdownOptions> = {
  'failing cleanup': { cleanup: fail },
  'endless cleanup': { cleanup: () => new Promise(() => undefined), timeoutMs: 0 },
  'blocking cleanup': {
    cleanup: () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1100),
    timeoutMs: 0,
  },
  'uncaught error': { cleanup: () => new Promise(() => setImmediate(fail)) },
  'long output': { cleanup: () => console.log(`${'x'.repeat(500_000)} last words`) },
  'no exit': { exit: false, cleanup: () => void cleanup().then(() => clearInterval(keepAlive)) },
  'explicit delay': { cleanup, delayMs: 3000 },
}

if (scenario === 'second node') shutDownOnSignal(createGossip({ cluster: 'other' }))
if (scenario === 'endless start') gossip.delayReady('migration', NEVER)
shutDownOnSignal(gossip, options[scenario] ?? { cleanup })
if (scenario === 'own listener')
  process.once('SIGHUP', () => setImmediate(() => console.log(`reloaded when ${gossip.status}`)))
// execa installs signal-exit's listeners while a subprocess is running.
if (scenario === 'signal-exit') void (await import('execa')).execa('sleep', ['60'])

await gossip.start()
await gossip.joined()
console.log(`process ${process.pid} has joined`)
await gossip.ready()
