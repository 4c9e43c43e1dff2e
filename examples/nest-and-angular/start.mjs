// Starts three servers on this machine. compose.yaml does the same with containers.
import { spawn } from 'node:child_process'

const names = ['ada', 'bob', 'cem']
const GOSSIP_SEEDS = names.map((_, i) => `127.0.0.1:${9001 + i}`).join()

for (const [i, NODE_NAME] of names.entries()) {
  const env = { ...process.env, NODE_NAME, PORT: 3001 + i, GOSSIP_PORT: 9001 + i, GOSSIP_SEEDS }
  const server = spawn(process.execPath, ['dist/server/main.js'], { env, stdio: 'inherit' })
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => server.kill())
  server.on('exit', (status) => {
    if (!status) return // a signal ended it: the others go on
    process.exitCode = 1
    process.emit('SIGTERM')
  })
}
