// Lets the API server of the current kubectl context validate the manifests of the Kubernetes guide. A dry run changes nothing.
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'

const guide = readFileSync(new URL('../docs/guides/kubernetes.md', import.meta.url), 'utf8')
const input = [...guide.matchAll(/```yaml\n(.*?)```/gs)].map(([, manifest]) => manifest).join('---\n')
const flags = ['--dry-run=server', '--validate=strict', '--warnings-as-errors', '--filename=-']
execFileSync('kubectl', ['apply', ...flags], { input, stdio: ['pipe', 'inherit', 'inherit'] })
