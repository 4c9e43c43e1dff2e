// Hosts that are Linux network namespaces, connected by a bridge in a namespace of its own.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { execa, execaSync } from 'execa'

const run = (command, ...parameters) => execaSync(command, parameters, { stdin: 'ignore' })

/** Throws an error that says what is missing. */
export const checkRequirements = () => {
  if (process.platform !== 'linux') throw new Error('test:hosts needs Linux: it uses network namespaces')
  if (process.getuid() !== 0)
    throw new Error('test:hosts needs root to create network namespaces: sudo npm run test:hosts')
  for (const [command, name, flag = '-V'] of [
    ['ip', 'iproute2'],
    ['nft', 'nftables'],
    ['haproxy', 'haproxy', '-v'],
    ['dnsmasq', 'dnsmasq-base', '-v'],
  ]) {
    try {
      run(command, flag)
    } catch {
      throw new Error(`test:hosts needs the command "${command}": apt-get install ${name}`)
    }
  }
}

export class Network {
  #prefix
  #hosts = []
  #programs = []
  #folder = mkdtempSync(join(tmpdir(), 'grapevine-hosts-'))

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

  /** Nobody reaches this port of `host`, which can still open connections itself. */
  blockPort(host, port) {
    this.#rule(host, `iif eth0 tcp dport ${port} drop`)
  }

  /** `host` loses this share of what it receives. */
  lose(host, percent) {
    this.#rule(host, `iif eth0 numgen random mod 100 < ${percent} drop`)
  }

  /** `host` answers TCP segments with a reset: those for one port, or all. */
  reset(host, port) {
    const match = port === undefined ? 'meta l4proto tcp' : `tcp dport ${port}`
    this.#rule(host, `iif eth0 ${match} reject with tcp reset`)
  }

  /** Like a NAT, `host` forgets a connection that is silent for this time, and then drops its packets. */
  forgetIdleConnections(host, seconds) {
    this.#rule(host, 'ct state invalid drop')
    const settings = '/proc/sys/net/netfilter/nf_conntrack_tcp'
    run(
      'ip',
      'netns',
      'exec',
      host.space,
      'sh',
      '-c',
      `echo ${seconds} > ${settings}_timeout_established && echo 0 > ${settings}_loose`,
    )
  }

  /** Starts haproxy on `host`, and returns its process. It forwards a public port to one on loopback, and closes idle connections. */
  startSidecar({ space }, publicPort, innerPort) {
    const file = join(this.#folder, `${space}.cfg`)
    const timeouts = ['connect', 'client', 'server'].map((side) => `timeout ${side} 3s`)
    const proxy = ['listen node', `bind :${publicPort}`, ...timeouts, 'retries 0', `server node 127.0.0.1:${innerPort}`]
    writeFileSync(file, ['global', 'maxconn 200', 'nbthread 1', ...proxy, ''].join('\n'))
    const sidecar = execa('ip', ['netns', 'exec', space, 'haproxy', '-db', '-f', file], {
      stdio: 'inherit',
      reject: false,
    })
    this.#programs.push(sidecar)
    return sidecar
  }

  /** Lets the name server answer. The SRV records of "cluster.test" list these hosts by name, with this port. */
  startNameServer(members, port) {
    const space = `${this.#prefix}-hub`
    const records = members.flatMap(({ name, ip }) => [
      `--srv-host=cluster.test,${name}.test,${port}`,
      `--host-record=${name}.test,${ip}`,
    ])
    const flags = ['--no-daemon', '--conf-file=/dev/null', '--no-resolv', '--no-hosts', '--local=/test/', ...records]
    run('ip', 'netns', 'exec', space, 'nft', 'flush', 'ruleset')
    this.#programs.push(execa('ip', ['netns', 'exec', space, 'dnsmasq', ...flags], { stdio: 'ignore', reject: false }))
  }

  heal() {
    for (const { space } of this.#hosts) run('ip', 'netns', 'exec', space, 'nft', 'flush', 'ruleset')
  }

  remove() {
    for (const program of this.#programs) program.kill('SIGKILL')
    rmSync(this.#folder, { recursive: true })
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
