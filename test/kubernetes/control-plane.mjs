// etcd, the API server and the controller manager of Kubernetes on one host of a test network.
import { execFileSync, spawn } from 'node:child_process'
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { openSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

export const apiPort = 6443

/** Throws an error that says what is missing. */
export const checkPrograms = () => {
  for (const program of ['etcd', 'kube-apiserver', 'kube-controller-manager', 'kubectl']) {
    try {
      execFileSync('which', [program])
    } catch {
      throw new Error(
        `test:kubernetes needs "${program}" on the PATH (conda-forge: kubernetes-server, kubernetes-client and etcd)`,
      )
    }
  }
}

export class ControlPlane {
  #processes = new Map()

  /** Keeps its data and its logs in `folder`. */
  constructor(host, folder) {
    this.host = host
    this.folder = folder
    this.certificate = join(folder, 'apiserver.crt')
    this.kubeconfig = join(folder, 'kubeconfig')
  }

  startApiServer() {
    const { folder, host } = this
    const [keyFile, tokenFile, token] = [join(folder, 'accounts.key'), join(folder, 'tokens.csv'), randomUUID()]
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
    writeFileSync(keyFile, privateKey.export({ type: 'pkcs1', format: 'pem' }))
    writeFileSync(tokenFile, `${token},admin,admin,system:masters\n`)
    const cluster = { server: `https://${host.ip}:${apiPort}`, 'certificate-authority': this.certificate }
    const kubeconfig = {
      clusters: [{ name: 'test', cluster }],
      users: [{ name: 'admin', user: { token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin' } }],
      'current-context': 'test',
    }
    writeFileSync(this.kubeconfig, JSON.stringify(kubeconfig))
    this.#start('etcd', { 'data-dir': join(folder, 'etcd') })
    this.#start('kube-apiserver', {
      'etcd-servers': 'http://127.0.0.1:2379',
      'advertise-address': host.ip,
      'secure-port': apiPort,
      'cert-dir': folder,
      'token-auth-file': tokenFile,
      'authorization-mode': 'RBAC',
      'service-account-issuer': 'https://kubernetes.default.svc',
      'service-account-key-file': keyFile,
      'service-account-signing-key-file': keyFile,
      'service-cluster-ip-range': '10.96.0.0/24',
    })
  }

  startControllers() {
    this.#start('kube-controller-manager', {
      kubeconfig: this.kubeconfig,
      controllers: 'deployment,replicaset,endpointslice,serviceaccount',
      'leader-elect': false,
    })
  }

  get isReady() {
    for (const [program, { exitCode }] of this.#processes)
      if (exitCode !== null) throw new Error(`${program} has ended`)
    try {
      return this.kubectl(['get', '--raw=/readyz']) === 'ok'
    } catch {
      return false
    }
  }

  /** Runs a program on the host, with the rights of the administrator. Returns its output. */
  run(command, input = '') {
    const env = { ...process.env, KUBECONFIG: this.kubeconfig, KUBECACHEDIR: join(this.folder, 'cache') }
    const options = { input, env, encoding: 'utf8', stdio: 'pipe', timeout: 120_000 }
    return execFileSync('ip', ['netns', 'exec', this.host.space, ...command], options)
  }

  kubectl(parameters, input) {
    return this.run(['kubectl', ...parameters], input)
  }

  signalApiServer(signal) {
    this.#processes.get('kube-apiserver').kill(signal)
  }

  stop() {
    for (const child of this.#processes.values()) child.kill('SIGKILL')
  }

  #start(program, flags) {
    const log = openSync(join(this.folder, `${program}.log`), 'w')
    const command = [program, ...Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`)]
    const child = spawn('ip', ['netns', 'exec', this.host.space, ...command], { stdio: ['ignore', log, log] })
    this.#processes.set(program, child)
  }
}
