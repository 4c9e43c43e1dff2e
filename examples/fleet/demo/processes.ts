import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import type { Action, ProcessState } from './actions.js'

const children = new Set<ChildProcess>()

// Use SIGKILL, because a frozen process can't handle SIGTERM.
process.on('exit', () => children.forEach((child) => child.kill('SIGKILL')))

/** Spawns one of the app's programs as a child process, which is killed when this process exits. */
export const run = (program: 'main' | 'worker', args: string[], env: NodeJS.ProcessEnv) => {
  const script = join(import.meta.dirname, `../server/src/${program}.js`)
  const child = spawn(process.execPath, [script, ...args], { env, stdio: ['ignore', 'pipe', 'inherit'] })
  children.add(child)
  child.once('exit', () => children.delete(child))
  return child
}

/** Injects faults into a worker by sending it signals, so the worker needs no demo-specific code. */
export class WorkerProcess implements Record<Action, () => unknown> {
  state: ProcessState = 'stopped'
  private child!: ChildProcess

  constructor(
    readonly name: string,
    private readonly env: NodeJS.ProcessEnv,
  ) {
    this.start()
  }

  start() {
    this.state = 'running'
    this.child = run('worker', [this.name], this.env)
    this.child.stdout?.pipe(process.stdout)
    this.child.once('exit', () => {
      if (this.state !== 'restarting') this.state = 'stopped'
    })
  }

  async crash() {
    this.child.kill('SIGKILL')
    await once(this.child, 'exit')
  }

  freeze() {
    this.child.kill('SIGSTOP')
    this.state = 'frozen'
  }

  resume() {
    this.child.kill('SIGCONT')
    this.state = 'running'
  }

  restart() {
    this.child.kill('SIGTERM')
    this.state = 'restarting'
    // Wait before starting the replacement, so that visitors can see the `left` status.
    this.child.once('exit', () => setTimeout(() => this.start(), 1500))
  }
}
