#!/usr/bin/env bash
# OpenTelemetry's exporter for OTLP over HTTP sends an infinite gauge as null.
#
# Expected: "asDouble":"Infinity". OTLP uses the JSON mapping of Protocol Buffers, which writes an infinity as that string.
# Observed: "asDouble":null.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{ "private": true, "type": "module" }' > package.json
npm install --silent --no-audit --no-fund @opentelemetry/api@1.9.1 @opentelemetry/sdk-metrics@2.12.2 @opentelemetry/exporter-metrics-otlp-http@0.223.3
cat > gauge.js <<'JS'
import { OTLPMetricExporter } from '@opentelemetry/exporter-metrics-otlp-http'
import { MeterProvider, PeriodicExportingMetricReader } from '@opentelemetry/sdk-metrics'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'

const server = createServer().listen(0, '127.0.0.1')
await once(server, 'listening')
const exporter = new OTLPMetricExporter({ url: `http://127.0.0.1:${server.address().port}/v1/metrics` })
const provider = new MeterProvider({ readers: [new PeriodicExportingMetricReader({ exporter })] })
provider.getMeter('test').createGauge('limit').record(Infinity)
provider.forceFlush()
const [request] = await once(server, 'request', { signal: AbortSignal.timeout(30_000) })
const sent = /"asDouble":[^,}]*/.exec(await text(request))?.[0]
console.log(sent)
process.exit(sent === '"asDouble":null' ? 0 : 1)
JS
node --version
npm ls --depth 0
node gauge.js
