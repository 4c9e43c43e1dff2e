import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import type { Action, ProcessState } from './actions.js'

const children = new Set<ChildProcess>()

// A frozen process can't handle a gentler signal.
process.on('exit', () => children.forEach((child) => child.kill('SIGKILL')))

/** Runs one of the app's programs until this process exits. */
export const run = (program: 'main' | 'worker', args: string[], env: NodeJS.ProcessEnv) => {
  const script = join(import.meta.dirname, `../server/src/${program}.js`)
  const child = spawn(process.execPath, [script, ...args], { env, stdio: ['ignore', 'pipe', 'inherit'] })
  children.add(child)
  child.once('exit', () => children.delete(child))
  return child
}

/** Controls a worker with signals, so the worker itself needs no code for faults. */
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
    // Pause between the two processes, so that visitors can see the `left` status.
    this.child.once('exit', () => setTimeout(() => this.start(), 1500))
  }
}
