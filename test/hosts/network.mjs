// Hosts that are Linux network namespaces, connected by a bridge in a namespace of its own.
import { execFileSync } from 'node:child_process'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'

const run = (command, ...parameters) => execFileSync(command, parameters, { stdio: ['ignore', 'pipe', 'pipe'] })

/** Throws an error that says what is missing. */
export const checkRequirements = () => {
  if (process.platform !== 'linux') throw new Error('test:hosts needs Linux: it uses network namespaces')
  if (process.getuid() !== 0)
    throw new Error('test:hosts needs root to create network namespaces: sudo npm run test:hosts')
  for (const [command, name] of [
    ['ip', 'iproute2'],
    ['nft', 'nftables'],
  ]) {
    try {
      run(command, '-V')
    } catch {
      throw new Error(`test:hosts needs the command "${command}": apt-get install ${name}`)
    }
  }
}

export class Network {
  #prefix
  #hosts = []

  constructor(name, count) {
    this.#prefix = `grapevine-${process.pid}-${name}`
    const hub = `${this.#prefix}-hub`
    run('ip', 'netns', 'add', hub)
    run('ip', '-n', hub, 'link', 'add', 'bridge', 'type', 'bridge')
    run('ip', '-n', hub, 'link', 'set', 'bridge', 'up')
    // The name server: its machine is there, and drops all queries.
    run('ip', '-n', hub, 'addr', 'add', '10.77.0.200/24', 'dev', 'bridge')
    this.#rule({ space: hub }, 'drop')
    for (let i = 1; i <= count; i++) {
      const host = { name: `h${i}`, ip: `10.77.0.${i}`, space: `${this.#prefix}-h${i}` }
      this.#hosts.push(host)
      run('ip', 'netns', 'add', host.space)
      run('ip', '-n', hub, 'link', 'add', `port${i}`, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', host.space)
      run('ip', '-n', hub, 'link', 'set', `port${i}`, 'master', 'bridge', 'up')
      run('ip', '-n', host.space, 'link', 'set', 'lo', 'up')
      run('ip', '-n', host.space, 'addr', 'add', `${host.ip}/24`, 'dev', 'eth0')
      run('ip', '-n', host.space, 'link', 'set', 'eth0', 'up')
      // "ip netns exec" mounts these files over those in /etc.
      mkdirSync(`/etc/netns/${host.space}`, { recursive: true })
      writeFileSync(`/etc/netns/${host.space}/resolv.conf`, 'nameserver 10.77.0.200\n')
      writeFileSync(`/etc/netns/${host.space}/hosts`, '')
    }
  }

  get hosts() {
    return this.#hosts
  }

  /** Makes the name "cluster" stand for these hosts, as seen by `host`. Each host also knows the names of all others. */
  setNames(host, members) {
    const lines = [...this.#hosts.map(({ ip, name }) => `${ip} ${name}`), ...members.map(({ ip }) => `${ip} cluster`)]
    // Overwrites in place. A lookup that found the file truncated would wait for the silent name server.
    const text = `127.0.0.1 localhost\n${lines.join('\n')}`.padEnd(1024, '\n')
    writeFileSync(`/etc/netns/${host.space}/hosts`, text, { flag: 'r+' })
  }

  /** Removes all names: lookups go to a name server that never answers. */
  removeNames(host) {
    writeFileSync(`/etc/netns/${host.space}/hosts`, '')
  }

  /** Gives the host another IP address, as a new DHCP lease does. */
  move(host, ip) {
    run('ip', '-n', host.space, 'addr', 'del', `${host.ip}/24`, 'dev', 'eth0')
    run('ip', '-n', host.space, 'addr', 'add', `${ip}/24`, 'dev', 'eth0')
    host.ip = ip
  }

  /** `host` receives nothing more from `others`. */
  cut(host, others) {
    this.#rule(host, `ip saddr { ${others.map(({ ip }) => ip).join(', ')} } drop`)
  }

  /** `host` loses this share of what it receives. */
  lose(host, percent) {
    this.#rule(host, `iif eth0 numgen random mod 100 < ${percent} drop`)
  }

  heal() {
    for (const { space } of this.#hosts) run('ip', 'netns', 'exec', space, 'nft', 'flush', 'ruleset')
  }

  remove() {
    for (const { space } of [...this.#hosts, { space: `${this.#prefix}-hub` }]) {
      rmSync(`/etc/netns/${space}`, { recursive: true, force: true })
      run('ip', 'netns', 'delete', space)
    }
  }

  #rule({ space }, rule) {
    const ruleset = `table inet faults { chain input { type filter hook input priority 0; ${rule}; }; }`
    run('ip', 'netns', 'exec', space, 'nft', ruleset)
  }
}
