// Prints what the inspector serves at /metrics.
/* global fetch */
const { createGossip } = require('grapevine-rx')
const { inspect } = require('grapevine-rx/inspector')

async function printMetrics() {
  const inspector = await inspect(createGossip({ cluster: 'metrics', host: '127.0.0.1', port: 0 }))
  const response = await fetch(`${inspector.url}metrics`)
  console.log(await response.text())
  await inspector.close()
}

void printMetrics()
