import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { execa } from 'execa'
import { until } from '../chaos/deployment.js'
import { searchPath } from './tools.js'

const controllers = ['cpu', 'cpuacct', 'cpuset', 'memory', 'devices', 'freezer', 'blkio', 'pids', 'systemd']
const namespaces = ['--mount', '--pid', '--ipc', '--uts', '--cgroup']

/** A set of namespaces and cgroups. The chaos test runs in one, and each machine of its cluster in another one inside that. */
export interface Sandbox {
  /** The sandbox may write to it. Its last part names the cgroups. */
  readonly folder: string
  /** The file of a network namespace to enter. Default: a new one, without a route to the outside. */
  readonly network?: string
  readonly variables?: Readonly<Record<string, string>>
}

/**
 * Runs a command in a sandbox.
 *
 * Resolves to its exit code when all its processes have ended and the cgroups are removed. The signal ends them at once.
 */
export const runInSandbox = async (
  { folder, network, variables }: Sandbox,
  command: readonly string[],
  signal: AbortSignal,
): Promise<number> => {
  const cgroups = cgroupsNamed(basename(folder))
  try {
    cgroups.forEach(createCgroup)
    const enterCgroups = cgroups.map((cgroup) => `echo $$ >'${cgroup}/cgroup.procs'`).join(' && ')
    const enterNetwork = network === undefined ? ['unshare', '--net'] : ['nsenter', `--net=${network}`]
    // With these flags the sandbox ends even if this process is killed.
    const unshare = [
      'setpriv',
      '--pdeathsig=KILL',
      ...enterNetwork,
      'unshare',
      '--kill-child',
      '--mount-proc',
      ...namespaces,
    ]
    const sandbox = ['bash', join(import.meta.dirname, 'sandbox.sh'), folder]
    const { exitCode } = await execa(
      'sh',
      ['-c', `${enterCgroups} && exec "$@"`, 'sh', ...unshare, ...sandbox, ...command],
      {
        env: { ...process.env, ...variables, PATH: searchPath, CGROUP_CONTROLLERS: controllers.join(' ') },
        stdio: ['ignore', 'inherit', 'inherit'],
        detached: true, // so that Ctrl-C reaches only this process
        cancelSignal: signal,
        reject: false,
        killSignal: 'SIGKILL',
      },
    )
    signal.throwIfAborted()
    return exitCode ?? 1
  } finally {
    await until('the processes of the cluster have ended', () => cgroups.filter(existsSync).every(removeCgroup))
  }
}

/** One folder in each hierarchy, below the cgroup of this process. containerd also uses the unified one, if it is mounted. */
const cgroupsNamed = (name: string): string[] =>
  [...readFileSync('/proc/self/cgroup', 'utf8').matchAll(/^\d+:(?:name=)?(.*?):(.*)$/gm)]
    .map(([, hierarchy = '', path = '']) => join('/sys/fs/cgroup', hierarchy || 'unified', path, name))
    .filter((cgroup) => existsSync(dirname(cgroup)))

const createCgroup = (cgroup: string): void => {
  mkdirSync(cgroup)
  // A new cpuset has no CPU and no memory.
  for (const file of ['cpuset.cpus', 'cpuset.mems'].filter((name) => existsSync(join(cgroup, name)))) {
    writeFileSync(join(cgroup, file), readFileSync(join(cgroup, '..', file)))
  }
}

/** Returns false while the cgroup or one below it still has a process. */
const removeCgroup = (cgroup: string): boolean => {
  const children = readdirSync(cgroup, { withFileTypes: true }).filter((entry) => entry.isDirectory())
  if (!children.every(({ name }) => removeCgroup(join(cgroup, name)))) return false
  try {
    rmdirSync(cgroup)
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EBUSY') return false
    throw error
  }
}
