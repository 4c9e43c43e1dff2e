// Starts two web processes and two workers on this machine. compose.yaml does the same with containers.
import { spawn } from 'node:child_process'

const names = ['web-1', 'web-2', 'worker-1', 'worker-2']
const GOSSIP_SEEDS = '127.0.0.1:7821-7824'

for (const [i, NODE_NAME] of names.entries()) {
  const ROLE = NODE_NAME.split('-')[0]
  const env = { ...process.env, NODE_NAME, ROLE, PORT: 3001 + i, GOSSIP_PORT: 7821 + i, GOSSIP_SEEDS }
  const server = spawn(process.execPath, ['dist/server/main.js'], { env, stdio: 'inherit' })
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => server.kill())
  server.on('exit', (status) => {
    if (!status) return // after a signal or a clean exit, keep the others running
    process.exitCode = 1
    process.emit('SIGTERM')
  })
}
