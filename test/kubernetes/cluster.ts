/** A Kubernetes cluster of one node inside the sandbox. Its files go into the working directory. */
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { stringify } from 'yaml'
import { pauseImage } from './images.js'
import { shell, startServer, untilSucceeds } from './programs.js'
import { tools } from './tools.js'

const nodeIp = '10.77.0.1'
const dnsIp = '10.77.0.10'
const podRange = '10.77.0.0/24'
const serviceRange = '10.96.0.0/24'

/** As in a cluster that kubeadm has set up. */
export const dnsCacheSeconds = 30

/** Resolves when the node can run pods. From then on, `kubectl` has the rights of the administrator. */
export const startCluster = async (): Promise<void> => {
  await createNetwork()
  startContainerd()
  const kubeconfig = resolve('kubeconfig')
  Object.assign(process.env, { KUBECONFIG: kubeconfig, KUBECACHEDIR: resolve('kubectl-cache') })
  startApiServer(kubeconfig)
  await untilSucceeds('the API server is ready', 'kubectl get --raw=/readyz')
  startServer('kube-controller-manager', {
    kubeconfig,
    'leader-elect': false,
    'root-ca-file': 'apiserver.crt',
    'flex-volume-plugin-dir': resolve('plugins'),
  })
  startServer('kube-scheduler', { kubeconfig, 'leader-elect': false })
  startKubelet(kubeconfig)
  startDns(kubeconfig)
  await untilSucceeds('the node is ready', 'kubectl wait --for=condition=Ready node/drill')
  startServer('kube-proxy', {
    kubeconfig,
    'proxy-mode': 'nftables',
    'cluster-cidr': podRange,
    // Other values would change settings of the whole machine.
    'oom-score-adj': 0,
    'conntrack-max-per-core': 0,
    'conntrack-tcp-timeout-established': 0,
    'conntrack-tcp-timeout-close-wait': 0,
  })
  await untilSucceeds('pods have a service account', 'kubectl get serviceaccount/default configmap/kube-root-ca.crt')
}

/** A bridge takes the lowest MAC address of its ports unless it has one, and each change would interrupt the pods. */
const createNetwork = (): Promise<string> =>
  shell(`
    hostname drill
    ip link set lo up
    ip address add ${dnsIp}/32 dev lo
    ip link add cni0 address 02:00:0a:4d:00:01 up type bridge
    ip address add ${nodeIp}/24 dev cni0
    ip route add ${serviceRange} dev cni0
    echo 1 >/proc/sys/net/ipv4/ip_forward
    printf 'nameserver ${dnsIp}\\n' >resolv.conf && mount --bind resolv.conf /etc/resolv.conf`)

const startContainerd = (): void => {
  const ipam = { type: 'host-local', ranges: [[{ subnet: podRange, rangeStart: '10.77.0.20', gateway: nodeIp }]] }
  const bridge = { type: 'bridge', bridge: 'cni0', isDefaultGateway: true, hairpinMode: true, ipam }
  mkdirSync('cni')
  writeFileSync('cni/pods.conflist', JSON.stringify({ cniVersion: '1.0.0', name: 'pods', plugins: [bridge] }))
  const plugin = readdirSync(tools.conda, { recursive: true, encoding: 'utf8' }).find((path) =>
    path.endsWith('/bridge'),
  )!
  writeFileSync(
    'containerd.toml',
    `version = 2
    [plugins."io.containerd.grpc.v1.cri"]
    sandbox_image = "${pauseImage}"
    restrict_oom_score_adj = true
    disable_apparmor = true
    cni = { bin_dir = "${dirname(join(tools.conda, plugin))}", conf_dir = "${resolve('cni')}" }`,
  )
  startServer('containerd', { config: 'containerd.toml' })
}

const startApiServer = (kubeconfig: string): void => {
  const token = randomUUID()
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
  const cluster = { server: `https://${nodeIp}:6443`, 'certificate-authority': resolve('apiserver.crt') }
  writeFileSync('accounts.key', privateKey.export({ type: 'pkcs1', format: 'pem' }))
  writeFileSync('tokens.csv', `${token},admin,admin,system:masters\n`)
  writeFileSync(
    kubeconfig,
    stringify({
      clusters: [{ name: 'drill', cluster }],
      users: [{ name: 'admin', user: { token } }],
      contexts: [{ name: 'drill', context: { cluster: 'drill', user: 'admin' } }],
      'current-context': 'drill',
    }),
  )
  startServer('etcd', { 'data-dir': '/run/etcd' })
  startServer('kube-apiserver', {
    'etcd-servers': 'http://127.0.0.1:2379',
    'advertise-address': nodeIp,
    'cert-dir': resolve(),
    'token-auth-file': 'tokens.csv',
    'authorization-mode': 'RBAC',
    'service-cluster-ip-range': serviceRange,
    'service-account-issuer': 'https://kubernetes.default.svc',
    'service-account-key-file': 'accounts.key',
    'service-account-signing-key-file': 'accounts.key',
    'kubelet-preferred-address-types': 'InternalIP',
    'feature-gates': 'SizeBasedListCostEstimate=false', // it needs a newer etcd
  })
}

const startKubelet = (kubeconfig: string): void => {
  writeFileSync(
    'kubelet.yaml',
    stringify({
      apiVersion: 'kubelet.config.k8s.io/v1beta1',
      kind: 'KubeletConfiguration',
      address: nodeIp,
      authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
      authorization: { mode: 'AlwaysAllow' },
      clusterDNS: [dnsIp],
      clusterDomain: 'cluster.local',
      resolvConf: '',
      volumePluginDir: resolve('plugins'),
      cgroupDriver: 'cgroupfs',
      // The kubelet takes the machine as it is.
      failSwapOn: false,
      failCgroupV1: false,
      makeIPTablesUtilChains: false,
      protectKernelDefaults: true,
      oomScoreAdj: 0,
      evictionHard: { 'memory.available': '0%', 'nodefs.available': '0%', 'imagefs.available': '0%' },
      imageGCHighThresholdPercent: 100,
    }),
  )
  startServer('kubelet', { config: 'kubelet.yaml', kubeconfig, 'node-ip': nodeIp })
}

const startDns = (kubeconfig: string): void => {
  writeFileSync(
    'Corefile',
    `.:53 {
      bind ${dnsIp}
      kubernetes cluster.local in-addr.arpa {
        kubeconfig ${kubeconfig} drill
        pods insecure
        ttl ${dnsCacheSeconds}
      }
      cache ${dnsCacheSeconds}
      loadbalance
    }`,
  )
  startServer('coredns', { conf: 'Corefile' })
}
