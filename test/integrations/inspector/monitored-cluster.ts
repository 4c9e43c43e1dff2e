import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { execaSync } from 'execa'
import type { Diagnostic, Gossip } from '../../../src/gossip/index.js'
import { prometheusName } from '../../../src/integrations/inspector/prometheus.js'
import { type Metric, nodeMetrics } from '../../../src/integrations/metrics/node-metrics.js'
import { type NodeOptions, SimulatedCluster } from '../../../src/tools/testing/index.js'

const operations = join(__dirname, '../../../docs/operations')
const rulesFile = join(operations, 'alerts.yml')
const rules = readFileSync(rulesFile, 'utf8')

/** Returns the Grafana dashboard's queries, for the job that a `MonitoredCluster` records. */
export const dashboardQueries = (): string[] => {
  const text = readFileSync(join(operations, 'grafana.json'), 'utf8')
  const { panels } = JSON.parse(text) as { panels: { targets: { expr: string }[] }[] }
  return panels.flatMap(({ targets }) => targets).map(({ expr }) => expr.replaceAll('$job', 'shop'))
}

/**
 * Runs promtool, and throws with its output if it fails. An object argument is written to a file as JSON (which is
 * valid YAML) and replaced by the file's path.
 */
export const promtool = (args: readonly (string | object)[], input = ''): void => {
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-promtool-'))
  const fileOf = (content: object): string => {
    writeFileSync(join(folder, 'input.yml'), JSON.stringify(content))
    return join(folder, 'input.yml')
  }
  const texts = args.map((arg) => (typeof arg === 'string' ? arg : fileOf(arg)))
  const { failed, code, stdout, stderr } = execaSync('promtool', texts, { input, reject: false })
  rmSync(folder, { recursive: true })
  if (code === 'ENOENT') throw new Error('this test needs promtool on the PATH (Debian: apt install prometheus)')
  if (failed) throw new Error(stdout + stderr)
}

/**
 * The time resolution of the recorded metrics. Prometheus staggers its scrapes, so we offset each target by a multiple
 * of this step.
 */
const stepSeconds = 5

interface Monitoring {
  /** The scrape and rule evaluation interval. Our Kubernetes guide uses 15 s, and Prometheus defaults to 60 s. */
  readonly intervalSeconds?: 15 | 30 | 60
  /** PromQL queries that must return a result at the end of the run. */
  readonly queries?: readonly string[]
  /** Returns a node's `namespace` label. By default, nodes don't have that label. */
  readonly namespaceOf?: (name: string) => string
  /** Returns a node's metrics in Prometheus's text format. By default, we record what the inspector would serve. */
  readonly exportOf?: (name: string) => string
}

interface Target {
  readonly gossip: Gossip
  readonly metrics: readonly Metric[]
  readonly phase: number
  isRemoved: boolean
  /** Prometheus keeps a removed target's last samples until it has missed a second scrape. */
  isLingering?: boolean
  missesNextScrape?: boolean
}

/**
 * A simulated cluster that records its metrics as Prometheus would scrape them, so promtool can evaluate the alert
 * rules.
 */
export class MonitoredCluster {
  readonly cluster = new SimulatedCluster({ seed: 5 })
  /** Every node's diagnostics, formatted as `node: kind: message`. */
  readonly log: string[] = []
  readonly #targets = new Map<string, Target>()
  /** The samples in promtool's notation, keyed by instance and then by series. Array holes are steps with no scrape. */
  readonly #series = new Map<string, Map<string, (number | 'stale' | undefined)[]>>()
  readonly #expectations: object[] = []
  readonly #expected = new Set<string>()
  #step = 0
  readonly #stepsPerScrape: number

  constructor(private readonly monitoring: Monitoring = {}) {
    this.#stepsPerScrape = (monitoring.intervalSeconds ?? 15) / stepSeconds
  }

  /** Starts a node and adds it as a scrape target, replacing any target with the same name. */
  start(name: string, options?: NodeOptions): Gossip {
    const gossip = this.cluster.prepare(name, options)
    const used = [rules, this.monitoring.queries].join()
    const metrics = nodeMetrics(gossip).metrics.filter((metric) => used.includes(prometheusName(metric)))
    gossip.diagnostics$.subscribe(({ kind, message }: Diagnostic) => this.log.push(`${name}: ${kind}: ${message}`))
    this.cluster.run(name)
    const phase = this.#targets.get(name)?.phase ?? (this.#targets.size * 7) % this.#stepsPerScrape // multiplying by 7 staggers the targets for every scrape interval
    this.#targets.set(name, { gossip, metrics, phase, isRemoved: false })
    return gossip
  }

  /** Stops scraping a node, as service discovery would once its pod is deleted. */
  removeTarget(name: string): void {
    Object.assign(this.#targets.get(name)!, { isRemoved: true, isLingering: true })
  }

  /** Makes a node's next scrape fail, although the node is running. */
  missScrape(name: string): void {
    this.#targets.get(name)!.missesNextScrape = true
  }

  /** Advances the simulation and records scrapes. Calls `everySecond` once per simulated second. */
  run(seconds: number, everySecond: (second: number) => void = () => undefined): void {
    for (let second = 0; second < seconds; second++) {
      everySecond(second)
      this.cluster.advanceBy(1000)
      if (this.cluster.scheduler.now() % (stepSeconds * 1000) === 0) this.#scrape()
    }
  }

  /** Records that exactly these alerts should be firing now. `verify` does the actual check. */
  expectAlerts(...names: readonly string[]): void {
    for (const name of names) this.#expected.add(name)
    this.#expectations.push(this.#expectation('ALERTS{alertstate="firing"}', names))
  }

  /** Runs promtool to check the recorded expectations, and that no other alert fired at any point. */
  verify(): void {
    const ever = this.#expectation('max_over_time(ALERTS{alertstate="firing"}[1d])', [...this.#expected])
    const series = [...this.#series.values()].flatMap((ofInstance) => [...ofInstance])
    const results = (this.monitoring.queries ?? []).map((query) => ({
      expr: `group((${query}) >= 0)`,
      eval_time: `${this.#step * stepSeconds}s`,
      exp_samples: [{ labels: '{}', value: 1 }],
    }))
    const test = {
      interval: `${stepSeconds}s`,
      input_series: series.map(([name, values]) => ({
        series: name,
        values: Array.from(values, (value) => (value === Infinity ? 'Inf' : (value ?? '_'))).join(' '),
      })),
      promql_expr_test: [...this.#expectations, ever, ...results],
    }
    const interval = `${this.#stepsPerScrape * stepSeconds}s`
    promtool(['test', 'rules', { rule_files: [rulesFile], evaluation_interval: interval, tests: [test] }])
  }

  #expectation(alerts: string, names: readonly string[]): object {
    return {
      expr: `group by (alertname) (${alerts})`,
      eval_time: `${this.#step * stepSeconds}s`,
      exp_samples: names.map((name) => ({ labels: `{alertname="Grapevine${name}"}`, value: 1 })),
    }
  }

  #scrape(): void {
    this.#step += 1
    for (const [instance, target] of this.#targets) {
      if (this.#step % this.#stepsPerScrape !== target.phase) continue
      if (target.isLingering === true) {
        target.isLingering = false
        continue
      }
      const series = this.#series.get(instance) ?? new Map<string, (number | 'stale' | undefined)[]>()
      this.#series.set(instance, series)
      const samples = this.#samplesOf(instance, target)
      target.missesNextScrape = false
      for (const name of new Set([...series.keys(), ...samples.keys()])) {
        const values = series.get(name) ?? []
        if (samples.has(name) || values.at(-1) !== 'stale') values[this.#step] = samples.get(name) ?? 'stale'
        series.set(name, values)
      }
    }
  }

  #samplesOf(instance: string, { gossip, metrics, isRemoved, missesNextScrape }: Target): ReadonlyMap<string, number> {
    if (isRemoved) return new Map()
    const namespace = this.monitoring.namespaceOf?.(instance)
    const labels = `job="shop",instance="${instance}"${namespace === undefined ? '' : `,namespace="${namespace}"`}`
    const isUp = gossip.status !== 'stopped' && !this.cluster.time(instance).paused && missesNextScrape !== true
    const samples = new Map([[`up{${labels}}`, Number(isUp)]])
    if (!isUp) return samples
    const exported = this.monitoring.exportOf?.(instance)
    if (exported !== undefined) {
      for (const [, name, more = '', value] of exported.matchAll(/^(grapevine_\w+)(?:\{(.*)\})? (\S+)$/gm))
        samples.set(`${name}{${labels},${more}}`, Number(value))
      return samples
    }
    for (const metric of metrics) {
      for (const { attributes, value } of metric.read()) {
        const more = Object.entries(attributes)
          .map(([name, text]) => `,${name}="${text}"`)
          .join('')
        samples.set(`${prometheusName(metric)}{${labels}${more}}`, value)
      }
    }
    return samples
  }
}
