import { on, once } from 'node:events'
import { appendFileSync } from 'node:fs'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { join, resolve } from 'node:path'
import { buildSync } from 'esbuild'
import { reservePorts } from '../../test/support/ports.js'
import { startNode } from '../../test/support/processes.js'

export interface Watcher {
  readonly title: string
  readonly framework: 'http' | 'nest'
  /** The watched file, relative to the project. */
  readonly file: string
  readonly nodeArgs: readonly string[]
}

export const watchers: readonly Watcher[] = [
  { title: 'node --watch', framework: 'http', file: 'main.mjs', nodeArgs: ['--watch', 'main.mjs'] },
  {
    title: 'nodemon',
    framework: 'http',
    file: 'main.mjs',
    nodeArgs: ['node_modules/nodemon/bin/nodemon.js', '--quiet', 'main.mjs'],
  },
  {
    title: 'tsx watch',
    framework: 'http',
    file: 'main.mts',
    nodeArgs: [resolve('node_modules/tsx/dist/cli.mjs'), 'watch', 'main.mts'],
  },
  {
    title: 'nest start --watch',
    framework: 'nest',
    file: 'src/main.ts',
    nodeArgs: ['node_modules/@nestjs/cli/bin/nest.js', 'start', '--watch'],
  },
]

export interface Application {
  readonly kind: 'plain' | 'library'
  readonly databaseUrl?: string
}

export interface Restart {
  /** The time from saving the file until the old process exits. */
  readonly endMs: number
  /** The time from spawning the new process until it's serving. */
  readonly startMs: number
}

export interface WatchResult {
  readonly restarts: readonly Restart[]
  /** Every line of output except the watcher's routine restart messages. */
  readonly warnings: readonly string[]
}

const usualLine = /^\W*c?$|Change detected in|Restarting|Starting (incremental )?compilation|Found 0 errors/

/**
 * Runs the application under a watcher, and saves its file `count` times. `project` is a folder from
 * `createWatchedProject`.
 */
export const watchRestarts = async (
  project: string,
  watcher: Watcher,
  application: Application,
  count: number,
): Promise<WatchResult> => {
  const outfile = join(project, watcher.file)
  const entryPoints = [`bench/restart/programs/${watcher.framework}-${application.kind}.ts`]
  buildSync({ entryPoints, outfile, bundle: true, format: 'esm', packages: 'external', external: ['grapevine-rx'] })

  const signal = AbortSignal.timeout(30_000 * (count + 1))
  const reports = createServer()
  await once(reports.listen(0, '127.0.0.1'), 'listening')
  const port = await reservePorts()
  const env = {
    REPORT_PORT: `${(reports.address() as AddressInfo).port}`,
    GOSSIP_PORTS: `${port}-${port + 9}`,
    DATABASE_URL: application.databaseUrl ?? '',
  }
  const running = startNode(watcher.nodeArgs, { cwd: project, env, detached: true })
  // Signal the whole process group, as a terminal would. NestJS starts the app in a shell that wouldn't forward the
  // signal.
  const pressCtrlC = (): void => {
    if (running.child.exitCode === null) process.kill(-running.child.pid!, 'SIGINT')
  }
  process.prependListener('exit', pressCtrlC)
  const connections = on(reports, 'connection', { signal })
  const nextProcess = async () => {
    const [socket] = (await connections.next()).value as [Socket]
    const [report] = (await once(socket, 'data', { signal })) as [Buffer]
    return { socket, startMs: Number(report.toString()) }
  }

  try {
    const restarts: Restart[] = []
    let current = await nextProcess()
    while (restarts.length < count) {
      const savedMs = performance.now()
      appendFileSync(outfile, '// saved\n')
      await once(current.socket, 'close', { signal })
      const endMs = performance.now() - savedMs
      current = await nextProcess()
      restarts.push({ endMs, startMs: current.startMs })
    }
    return { restarts, warnings: running.output.split('\n').filter((line) => !usualLine.test(line)) }
  } catch (cause) {
    throw new Error(`${watcher.title} has not restarted the application:\n${running.output}`, { cause })
  } finally {
    reports.close()
    process.off('exit', pressCtrlC)
    pressCtrlC()
    await running.exited
  }
}
