// Simulates hosts with Linux network namespaces, connected by a bridge in a separate namespace.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { execa, execaSync } from 'execa'

const run = (command, ...parameters) => execaSync(command, parameters, { stdin: 'ignore' })

/** Checks for Linux, root and the required commands, and throws an error naming whatever is missing. */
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
    // The name server's address exists, but drops all queries.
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
      // `ip netns exec` mounts these files over the ones in /etc.
      mkdirSync(`/etc/netns/${host.space}`, { recursive: true })
      writeFileSync(`/etc/netns/${host.space}/resolv.conf`, 'nameserver 10.77.0.200\n')
      writeFileSync(`/etc/netns/${host.space}/hosts`, '')
    }
  }

  get hosts() {
    return this.#hosts
  }

  /** Makes the name "cluster" resolve to `members` on `host`. Every host's own name resolves there too. */
  setNames(host, members) {
    const lines = [...this.#hosts.map(({ ip, name }) => `${ip} ${name}`), ...members.map(({ ip }) => `${ip} cluster`)]
    // Overwrite the file in place, because a lookup that found it truncated would hang on the unresponsive name server.
    const text = `127.0.0.1 localhost\n${lines.join('\n')}`.padEnd(1024, '\n')
    writeFileSync(`/etc/netns/${host.space}/hosts`, text, { flag: 'r+' })
  }

  /** Clears the hosts file, so that lookups go to a name server that never answers. */
  removeNames(host) {
    writeFileSync(`/etc/netns/${host.space}/hosts`, '')
  }

  /** Changes the host's IP address, as a new DHCP lease would. */
  move(host, ip) {
    run('ip', '-n', host.space, 'addr', 'del', `${host.ip}/24`, 'dev', 'eth0')
    run('ip', '-n', host.space, 'addr', 'add', `${ip}/24`, 'dev', 'eth0')
    host.ip = ip
  }

  /** Gives the host a second address that no other host can reach, like Docker's bridge with a running container. */
  addDockerBridge({ space }) {
    run('ip', '-n', space, 'link', 'add', 'docker0', 'type', 'veth', 'peer', 'name', 'container')
    run('ip', '-n', space, 'addr', 'add', '172.17.0.1/16', 'dev', 'docker0')
    for (const device of ['docker0', 'container']) run('ip', '-n', space, 'link', 'set', device, 'up')
  }

  /** Turns the switch's ports `'down'` or `'up'`. While they're down, each host's interface has no carrier. */
  setSwitch(state) {
    for (const i of this.#hosts.keys()) run('ip', '-n', `${this.#prefix}-hub`, 'link', 'set', `port${i + 1}`, state)
  }

  /** Drops all packets from `others` to `host`. */
  cut(host, others) {
    this.#rule(host, `ip saddr { ${others.map(({ ip }) => ip).join(', ')} } drop`)
  }

  /** Drops incoming packets to this port. The host can still open outgoing connections. */
  blockPort(host, port) {
    this.#rule(host, `iif eth0 tcp dport ${port} drop`)
  }

  /** Drops the given percentage of the host's incoming packets. */
  lose(host, percent) {
    this.#rule(host, `iif eth0 numgen random mod 100 < ${percent} drop`)
  }

  /** Makes `host` answer incoming TCP segments with a reset, either on one port or on all of them. */
  reset(host, port) {
    const match = port === undefined ? 'meta l4proto tcp' : `tcp dport ${port}`
    this.#rule(host, `iif eth0 ${match} reject with tcp reset`)
  }

  /**
   * Makes `host` behave like a NAT: it forgets connections that are idle for this long, and then drops their packets.
   */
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

  /**
   * Starts HAProxy on `host` and returns its process. It forwards a public port to a loopback port, and closes idle
   * connections.
   */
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

  /** Starts a working name server, whose SRV records for "cluster.test" list each member's name with this port. */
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
