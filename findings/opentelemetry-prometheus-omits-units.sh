#!/usr/bin/env bash
# OpenTelemetry's Prometheus exporter for Node does not add the unit of a metric to its name.
#
# Expected: a gauge "lag" with the unit "s" is called lag_seconds, as OpenTelemetry's rules for Prometheus names recommend.
# Observed: it is called lag.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{ "private": true, "type": "module" }' > package.json
npm install --silent --no-audit --no-fund @opentelemetry/api@1.9.1 @opentelemetry/sdk-metrics@2.12.2 @opentelemetry/exporter-prometheus@0.223.3
cat > gauge.js <<'JS'
import { PrometheusExporter, PrometheusSerializer } from '@opentelemetry/exporter-prometheus'
import { MeterProvider } from '@opentelemetry/sdk-metrics'

const exporter = new PrometheusExporter({ preventServerStart: true })
new MeterProvider({ readers: [exporter] }).getMeter('test').createGauge('lag', { unit: 's' }).record(2)
const { resourceMetrics } = await exporter.collect()
const name = /^lag\w*/m.exec(new PrometheusSerializer().serialize(resourceMetrics))?.[0]
console.log(name)
process.exitCode = name === 'lag' ? 0 : 1
JS
node --version
npm ls --depth 0
node gauge.js
