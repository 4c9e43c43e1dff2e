/**
 * A three-machine Kubernetes cluster. The chaos test's sandbox runs the control plane, DNS and kube-proxy, and routes
 * traffic between the machines. All files are written to the working directory.
 */
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { stringify } from 'yaml'
import { controlIp, dnsIp, machines } from './machines.js'
import { shell, startServer, untilSucceeds } from './programs.js'

const serviceRange = '10.96.0.0/24'

/** How long DNS answers are cached. Matches a cluster set up by kubeadm. */
export const dnsCacheSeconds = 30

/** Starts the cluster and resolves once the machines can run pods. From then on, `kubectl` has admin rights. */
export const startCluster = async (): Promise<void> => {
  await createNetwork()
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
  startDns(kubeconfig)
  await Promise.all(machines.map((machine) => machine.switchOn()))
  startServer('kube-proxy', {
    kubeconfig,
    'proxy-mode': 'nftables',
    // Any other values would change settings for the whole host.
    'oom-score-adj': 0,
    'conntrack-max-per-core': 0,
    'conntrack-tcp-timeout-established': 0,
    'conntrack-tcp-timeout-close-wait': 0,
  })
  await untilSucceeds('pods have a service account', 'kubectl get serviceaccount/default configmap/kube-root-ca.crt')
}

/**
 * Sets up the sandbox's network. Service IPs need a route, even though kube-proxy then rewrites each packet's address.
 */
const createNetwork = (): Promise<string> =>
  shell(`
    hostname control
    ip link set lo up
    ip address add ${controlIp}/32 dev lo
    ip address add ${dnsIp}/32 dev lo
    ip link add services up type bridge
    ip route add ${serviceRange} dev services src ${controlIp}
    echo 1 >/proc/sys/net/ipv4/ip_forward
    printf 'nameserver ${dnsIp}\\n' >resolv.conf && mount --bind resolv.conf /etc/resolv.conf`)

const startApiServer = (kubeconfig: string): void => {
  const token = randomUUID()
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
  const cluster = { server: `https://${controlIp}:6443`, 'certificate-authority': resolve('apiserver.crt') }
  writeFileSync('accounts.key', privateKey.export({ type: 'pkcs1', format: 'pem' }))
  writeFileSync('tokens.csv', `${token},admin,admin,system:masters\n`)
  writeFileSync(
    kubeconfig,
    stringify({
      clusters: [{ name: 'chaos', cluster }],
      users: [{ name: 'admin', user: { token } }],
      contexts: [{ name: 'chaos', context: { cluster: 'chaos', user: 'admin' } }],
      'current-context': 'chaos',
    }),
  )
  startServer('etcd', { 'data-dir': '/run/etcd' })
  startServer('kube-apiserver', {
    'etcd-servers': 'http://127.0.0.1:2379',
    'advertise-address': controlIp,
    'cert-dir': resolve(),
    'token-auth-file': 'tokens.csv',
    'authorization-mode': 'RBAC',
    'service-cluster-ip-range': serviceRange,
    'service-account-issuer': 'https://kubernetes.default.svc',
    'service-account-key-file': 'accounts.key',
    'service-account-signing-key-file': 'accounts.key',
    'kubelet-preferred-address-types': 'InternalIP',
    'feature-gates': 'SizeBasedListCostEstimate=false', // needs a newer etcd
  })
}

const startDns = (kubeconfig: string): void => {
  writeFileSync(
    'Corefile',
    `.:53 {
      bind ${dnsIp}
      kubernetes cluster.local in-addr.arpa {
        kubeconfig ${kubeconfig} chaos
        pods insecure
        ttl ${dnsCacheSeconds}
      }
      cache ${dnsCacheSeconds}
      loadbalance
    }`,
  )
  startServer('coredns', { conf: 'Corefile' })
}
