import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { execa } from 'execa'

const script = fileURLToPath(new URL('node.mjs', import.meta.url))

/** Runs a node in its own process on one host, and tracks what it has reported so far. */
export class HostProcess {
  alive = []
  hosts = []
  resolvedNames = []
  problems = []
  receivers = 0
  accounts = undefined
  peersWithOtherKeys = 0
  hasJoined = false
  lacksSeeds = false
  startError = undefined
  /** The latest value of `isInContact$`, and when it was emitted. All hosts share one wall clock. */
  contact = undefined
  /** When the node first reported a failure since it began to watch its contact. */
  firstFailureAt = undefined

  constructor(host, overrides = {}) {
    this.name = host.name
    const place = {
      name: host.name,
      host: '0.0.0.0',
      port: 7000,
      advertise: `${host.name}:7000`,
      seeds: ['cluster:7000'],
    }
    const options = JSON.stringify({
      cluster: 'hosts',
      ...place,
      ...overrides,
    })
    const command = ['netns', 'exec', host.space, process.execPath, script, options]
    this.process = execa('ip', command, { stderr: 'inherit', buffer: false, reject: false, forceKillAfterDelay: false })
    createInterface(this.process.stdout).on('line', (line) => {
      const { problem, state } = JSON.parse(line)
      if (problem !== undefined) this.problems.push(`${this.name}: ${problem}`)
      Object.assign(this, state)
    })
  }

  get hasExited() {
    return this.process.nodeChildProcess.exitCode === 0
  }

  command(command) {
    this.process.stdin.write(`${JSON.stringify(command)}\n`)
  }

  /** Sends a signal to the node. This reaches it directly, because `ip netns exec` replaces itself with the command. */
  kill(signal) {
    this.process.kill(signal)
  }
}
