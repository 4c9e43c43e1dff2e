import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { stringify } from 'yaml'
import { shell, untilSucceeds } from './programs.js'
import { runInSandbox } from './sandbox.js'
import { tools } from './tools.js'

/** The control plane's address, which is also every machine's router. */
export const controlIp = '10.77.0.1'

/** The URL of PostgreSQL, which runs next to the control plane. */
export const databaseUrl = `postgresql://postgres@${controlIp}:5432/postgres`
export const dnsIp = '10.77.0.10'

/** The image that holds a pod's namespaces. */
export const pauseImage = 'localhost/pause:1'

/**
 * Each machine's CPU weight. It's higher than the control plane's, which would have its own machines in a real cluster.
 */
const cpuShares = 4096

/** A Kubernetes node: a kubelet and containerd in their own sandbox, with a single link to the router. */
export class Machine {
  readonly name: string
  /** The path of the machine's network namespace file. */
  readonly network: string
  readonly #ip: string
  readonly #podRange: string
  #power: { readonly switch: AbortController; readonly ended: Promise<unknown> } | undefined

  constructor(private readonly number: number) {
    this.name = `machine${number}`
    this.network = `/run/netns/${this.name}`
    this.#ip = `10.77.0.${100 + number}`
    this.#podRange = `10.77.${number}.0/24`
  }

  /** The folder where containerd writes the pods' logs. */
  get podLogs(): string {
    return this.#path('var/log/pods')
  }

  /** Starts the machine and resolves once it can run pods. Images from an earlier start are kept. */
  async switchOn(): Promise<void> {
    await this.#createNetwork()
    this.#configureContainerd()
    this.#configureKubelet()
    const script = `
      hostname ${this.name}
      echo ${cpuShares} >/sys/fs/cgroup/cpu/cpu.shares
      echo 1 >/proc/sys/net/ipv4/ip_forward
      cd '${this.#path()}'
      containerd --config=containerd.toml &>/var/log/containerd.log &
      until ctr --address=containerd.sock version &>/dev/null; do sleep 0.5; done
      kubelet --config=kubelet.yaml --kubeconfig="$KUBECONFIG" --node-ip=${this.#ip} &>/var/log/kubelet.log &
      wait -n || tail -n 20 /var/log/*.log`
    const power = new AbortController()
    const sandbox = { folder: this.#path(), network: this.network }
    // Nothing awaits this while the machine is on, so an unexpected exit is an unhandled rejection that fails the chaos
    // test.
    const ended = runInSandbox(sandbox, ['bash', '-ec', script], power.signal).then(
      () => Promise.reject(new Error(`${this.name} has ended`)),
      (error: unknown) => {
        if (!power.signal.aborted) throw error
      },
    )
    this.#power = { switch: power, ended }
    await untilSucceeds(`${this.name} is ready`, `kubectl wait --for=condition=Ready node/${this.name}`)
  }

  /** Kills all of the machine's processes, without letting any packet tell the other machines. */
  async switchOff(): Promise<void> {
    await this.cutOff()
    this.#power?.switch.abort()
    await this.#power?.ended
  }

  /** Removes a switched-off machine and its pods from Kubernetes, then starts it as a new machine. */
  async replace(): Promise<void> {
    await shell(`
      kubectl delete node ${this.name}
      kubectl delete pods --field-selector=spec.nodeName=${this.name} --force
      ip link delete ${this.name}
      ip netns delete ${this.name}`)
    await this.reconnect()
    await this.switchOn()
  }

  /**
   * Drops all packets to and from the machine. If we took the link down instead, the router would reply that it's
   * unreachable.
   */
  async cutOff(): Promise<void> {
    await shell(
      'nft -f -',
      `table ip ${this.name} {
        chain incoming { type filter hook prerouting priority -300; iifname ${this.name} drop; }
        chain outgoing { type filter hook postrouting priority 300; oifname ${this.name} drop; }
      }`,
    )
  }

  async reconnect(): Promise<void> {
    await shell(`nft delete table ip ${this.name}`)
  }

  async importImage(archive: string): Promise<void> {
    await shell(`ctr --address='${this.#path('containerd.sock')}' --namespace=k8s.io images import ${archive}`)
  }

  #path(file = ''): string {
    return resolve(this.name, file)
  }

  /**
   * Creates the machine's network. The bridge gets a fixed MAC address, because it would otherwise use the lowest one
   * among its ports, and every change would interrupt the pods.
   */
  #createNetwork(): Promise<string> {
    const { name, number } = this
    return shell(`
      ip netns add ${name}
      ip link add ${name} up type veth peer eth0 netns ${name}
      ip address add ${controlIp} peer ${this.#ip} dev ${name}
      ip route add ${this.#podRange} via ${this.#ip}
      ip -n ${name} link set lo up
      ip -n ${name} link set eth0 up
      ip -n ${name} address add ${this.#ip} peer ${controlIp} dev eth0
      ip -n ${name} route add default via ${controlIp}
      ip -n ${name} link add cni0 address 02:00:0a:4d:0${number}:01 up type bridge`)
  }

  #configureContainerd(): void {
    const ipam = { type: 'host-local', subnet: this.#podRange }
    const plugins = [{ type: 'bridge', bridge: 'cni0', isDefaultGateway: true, hairpinMode: true, ipam }]
    mkdirSync(this.#path('cni'), { recursive: true })
    writeFileSync(this.#path('cni/pods.conflist'), JSON.stringify({ cniVersion: '1.0.0', name: 'pods', plugins }))
    const programs = readdirSync(tools.conda, { recursive: true, encoding: 'utf8' })
    const bridge = programs.find((path) => path.endsWith('/bridge'))!
    writeFileSync(
      this.#path('containerd.toml'),
      `version = 2
      grpc = { address = "${this.#path('containerd.sock')}" }
      [plugins."io.containerd.grpc.v1.cri"]
      sandbox_image = "${pauseImage}"
      restrict_oom_score_adj = true
      disable_apparmor = true
      cni = { bin_dir = "${dirname(join(tools.conda, bridge))}", conf_dir = "${this.#path('cni')}" }`,
    )
  }

  #configureKubelet(): void {
    writeFileSync(
      this.#path('kubelet.yaml'),
      stringify({
        apiVersion: 'kubelet.config.k8s.io/v1beta1',
        kind: 'KubeletConfiguration',
        address: this.#ip,
        authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
        authorization: { mode: 'AlwaysAllow' },
        containerRuntimeEndpoint: `unix://${this.#path('containerd.sock')}`,
        clusterDNS: [dnsIp],
        clusterDomain: 'cluster.local',
        resolvConf: '',
        volumePluginDir: this.#path('plugins'),
        cgroupDriver: 'cgroupfs',
        // Make the kubelet accept the host as it is.
        failSwapOn: false,
        failCgroupV1: false,
        makeIPTablesUtilChains: false,
        protectKernelDefaults: true,
        oomScoreAdj: 0,
        evictionHard: { 'memory.available': '0%', 'nodefs.available': '0%', 'imagefs.available': '0%' },
        imageGCHighThresholdPercent: 100,
      }),
    )
  }
}

export const machines = [new Machine(1), new Machine(2), new Machine(3)] as const

/** The machine that the fault scenarios power off or disconnect from the network. */
export const [victim] = machines
