/** Downloads the programs for a Kubernetes node into a cache folder. Nothing is installed on the host itself. */
import { createHash } from 'node:crypto'
import { cpSync, existsSync, mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { execaSync } from 'execa'
import { progress } from '../../../bench/lib/report.js'
import { succeeds } from '../../support/processes.js'

const fromCondaForge = [
  ...['kubernetes-server', 'kubernetes-node', 'kubernetes-client'].map((name) => `${name}=1.34`),
  ...['etcd', 'coredns', 'runc', 'cni-plugins'],
]
const fromDebian = ['containerd', 'buildah', 'busybox-static', 'prometheus', 'nftables', 'iproute2']
const nodeOfImage = 'nodejs=26'

const cache = join(homedir(), '.cache/grapevine-rx-kubernetes')

/** The cache folders, which later runs reuse. */
export const tools = {
  conda: join(cache, 'conda'),
  debian: join(cache, 'debian'),
  /** The contents of the two images that a real cluster would pull from a registry. */
  nodeImage: join(cache, 'node-image'),
  pauseImage: join(cache, 'pause-image'),
  npmCache: join(cache, 'npm'),
}

/**
 * A `PATH` that includes the downloaded programs. conda-forge comes first, because Debian's containerd pulls in an
 * older runc.
 */
export const searchPath = [
  join(tools.conda, 'bin'),
  process.env['PATH'],
  ...['usr/bin', 'usr/sbin', 'bin', 'sbin'].map((folder) => join(tools.debian, folder)),
].join(':')

const run = (program: string, ...args: string[]): string =>
  execaSync(program, args, { stdio: ['ignore', 'pipe', 'inherit'] }).stdout

const lacks = (program: string): boolean => !succeeds('sh', '-c', `command -v ${program}`)

/** Returns a sentence of advice for each requirement that this machine doesn't meet. */
export const missingRequirements = (): string[] => {
  const requirements: [isMissing: boolean, advice: string][] = [
    [process.getuid?.() !== 0, 'It must run as root, because it creates namespaces and cgroups.'],
    [lacks('apt-get'), 'It needs Debian 12, because it downloads containerd and buildah with apt-get.'],
    [lacks('micromamba'), 'It needs micromamba on the PATH, to fetch Kubernetes from conda-forge.'],
    [!existsSync('/usr/lib/postgresql'), 'It needs PostgreSQL: run "apt-get install postgresql".'],
    [lacks('unshare') || lacks('setpriv'), 'It needs unshare and setpriv: run "apt-get install util-linux".'],
    [
      !existsSync('/sys/fs/cgroup/cpu/cpu.shares'),
      'It needs cgroup v1: boot the machine with "systemd.unified_cgroup_hierarchy=0".',
    ],
  ]
  return requirements.filter(([isMissing]) => isMissing).map(([, advice]) => advice)
}

/** Downloads the tools, unless an earlier run has already fetched the same packages. */
export const installTools = (): void => {
  const packages = JSON.stringify([fromCondaForge, fromDebian, nodeOfImage])
  const receipt = join(cache, `installed-${createHash('sha256').update(packages).digest('hex').slice(0, 8)}`)
  if (existsSync(receipt)) return
  progress(`fetching Kubernetes into ${cache}, where it stays for later runs (1.5 GB)`)
  rmSync(cache, { recursive: true, force: true })
  unpackDebianPackages()
  createEnvironment(tools.conda, ...fromCondaForge)
  addBusybox(tools.pauseImage)
  createNodeImage(tools.nodeImage)
  writeFileSync(receipt, packages)
}

const createEnvironment = (folder: string, ...packages: string[]): void =>
  void run('micromamba', 'create', '-qy', '-p', folder, '--override-channels', '-c', 'conda-forge', ...packages)

/** Downloads and unpacks the Debian packages, along with any libraries that this machine lacks. */
const unpackDebianPackages = (): void => {
  const archives = join(cache, 'archives')
  mkdirSync(join(archives, 'partial'), { recursive: true })
  const flags = ['-qqy', '--download-only', '--reinstall', '--no-install-recommends', '-oAPT::Sandbox::User=root']
  try {
    run('apt-get', 'install', ...flags, `-oDir::Cache::archives=${archives}`, ...fromDebian)
  } catch (cause) {
    throw new Error(`apt-get cannot download ${fromDebian.join(', ')}; run "apt-get update" first`, { cause })
  }
  for (const file of readdirSync(archives).filter((name) => name.endsWith('.deb'))) {
    run('dpkg', '--extract', join(archives, file), tools.debian)
  }
  rmSync(archives, { recursive: true })
}

const addBusybox = (root: string): void => {
  cpSync(join(tools.debian, 'bin/busybox'), join(root, 'bin/busybox'))
  mkdirSync(join(root, 'usr/bin'), { recursive: true })
  for (const path of ['bin/sh', 'bin/sleep', 'usr/bin/env']) symlinkSync('/bin/busybox', join(root, path))
}

/** Creates a stand-in for `node:26-slim` with Node, npm, this machine's C library, a shell and the `node` user. */
const createNodeImage = (root: string): void => {
  const prefix = join(root, 'usr/local')
  createEnvironment(prefix, nodeOfImage)
  for (const unused of ['include', 'share']) rmSync(join(prefix, unused), { recursive: true })
  const libraries = run('ldd', join(prefix, 'bin/node')).match(/\/\S+/g) ?? []
  for (const library of libraries.filter((path) => !path.startsWith(prefix))) {
    cpSync(library, join(root, library), { dereference: true })
  }
  addBusybox(root)
  mkdirSync(join(root, 'etc'))
  writeFileSync(join(root, 'etc/passwd'), 'root:x:0:0::/root:/bin/sh\nnode:x:1000:1000::/home/node:/bin/sh\n')
  writeFileSync(join(root, 'etc/group'), 'root:x:0:\nnode:x:1000:\n')
  run('install', '-d', '-o', '1000', '-g', '1000', join(root, 'home/node'))
  run('install', '-d', '-m', '1777', join(root, 'tmp'))
}
