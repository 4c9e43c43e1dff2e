import { mkdirSync, writeFileSync } from 'node:fs'
import { read } from '../../docs/support.js'
import { fromGuide } from './guides.js'
import { shell, startServer } from './programs.js'
import { fetchText } from './users.js'

const address = '127.0.0.1:9090'

/** Starts Prometheus with the guide's configuration and the package's alert rules. The Secret must already exist. */
export const startPrometheus = async (): Promise<void> => {
  mkdirSync('/etc/prometheus', { recursive: true })
  writeFileSync(
    '/etc/prometheus/inspector-token',
    await shell(/^.*INSPECTOR_TOKEN.*/m.exec(fromGuide('port-forward'))![0]),
  )
  writeFileSync('/etc/prometheus/alerts.yml', read('docs/operations/alerts.yml'))
  writeFileSync('/etc/prometheus/prometheus.yml', fromGuide('scrape_configs'))
  startServer('prometheus', {
    'config.file': '/etc/prometheus/prometheus.yml',
    'storage.tsdb.path': 'prometheus',
    'web.listen-address': address,
  })
}

/** Returns the names of the alerts that have fired since `startMs`, excluding any that were already firing then. */
export const alertsSince = async (startMs: number): Promise<string[]> => {
  const firing = 'ALERTS{alertstate="firing"}'
  const range = `${Date.now() - startMs}ms`
  const query = `count by (alertname) (count_over_time(${firing}[${range}]) unless ${firing} offset ${range})`
  const answer = await fetchText(`http://${address}/api/v1/query?query=${encodeURIComponent(query)}`)
  const { data } = JSON.parse(answer) as { data: { result: { metric: { alertname: string } }[] } }
  return data.result.map(({ metric }) => metric.alertname)
}
