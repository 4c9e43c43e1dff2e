import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { execa } from 'execa'
import { until } from '../chaos/deployment.js'
import { searchPath } from './tools.js'

const controllers = ['cpu', 'cpuacct', 'cpuset', 'memory', 'devices', 'freezer', 'blkio', 'pids', 'systemd']
const namespaces = ['--mount', '--pid', '--ipc', '--uts', '--cgroup']

/** A set of namespaces and cgroups. The chaos test runs in one sandbox, with a nested sandbox for each machine. */
export interface Sandbox {
  /** A folder that the sandbox may write to. The cgroups are named after its last path segment. */
  readonly folder: string
  /** The path of a network namespace to enter. By default, the sandbox gets a new one with no route to the outside. */
  readonly network?: string
  readonly variables?: Readonly<Record<string, string>>
}

/**
 * Runs a command in a sandbox.
 *
 * Resolves to its exit code once all its processes have exited and the cgroups have been removed. Aborting `signal`
 * kills the processes immediately.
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
    // These flags make the sandbox exit even if this process is killed.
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

/**
 * Returns a cgroup folder in each hierarchy, below this process's cgroup. Includes the unified hierarchy if it's
 * mounted, because containerd uses that too.
 */
const cgroupsNamed = (name: string): string[] =>
  [...readFileSync('/proc/self/cgroup', 'utf8').matchAll(/^\d+:(?:name=)?(.*?):(.*)$/gm)]
    .map(([, hierarchy = '', path = '']) => join('/sys/fs/cgroup', hierarchy || 'unified', path, name))
    .filter((cgroup) => existsSync(dirname(cgroup)))

const createCgroup = (cgroup: string): void => {
  mkdirSync(cgroup)
  // A new cpuset has no CPUs or memory nodes, so copy the parent's.
  for (const file of ['cpuset.cpus', 'cpuset.mems'].filter((name) => existsSync(join(cgroup, name)))) {
    writeFileSync(join(cgroup, file), readFileSync(join(cgroup, '..', file)))
  }
}

/** Removes a cgroup and its descendants. Returns false if any of them still has a process. */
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
