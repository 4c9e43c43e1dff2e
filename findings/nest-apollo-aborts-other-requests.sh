#!/usr/bin/env bash
# With Nest's Apollo driver, app.close() aborts requests to ordinary controllers after 10 seconds.
#
# Expected: app.close() waits for a running request, as it does without GraphQLModule. Nest's option for aborting
#   requests, `forceCloseConnections`, is off.
# Observed: the driver installs Apollo's drain plugin on the application's whole HTTP server. The plugin closes the
#   server before `beforeApplicationShutdown`, and destroys all connections after its default grace period.
#   `stopOnApplicationShutdown` restores the order, but the request is still aborted. This script takes about 15 s.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{ "private": true, "type": "module" }' > package.json
npm install --silent --no-audit --no-fund @nestjs/common@12.8.0 @nestjs/core@12.8.0 @nestjs/platform-express@12.8.0 \
  @nestjs/graphql@14.2.2 @nestjs/apollo@14.2.2 @apollo/server@5.5.4 @as-integrations/express5@1.1.2 graphql@16.16.0 \
  reflect-metadata@0.2.2 rxjs@7.8.2
cat > close.js <<'JS'
import 'reflect-metadata'
import { setTimeout as sleep } from 'node:timers/promises'
import { ApolloDriver } from '@nestjs/apollo'
import { Controller, Get, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { GraphQLModule } from '@nestjs/graphql'

const closeDuringRequest = async (label, imports) => {
  let order
  class Reports {
    report() {
      void app.close()
      return sleep(12_000, 'answered')
    }
    beforeApplicationShutdown() {
      order = app.getHttpServer().listening ? 'after' : 'before'
    }
  }
  Get()(Reports.prototype, 'report', Object.getOwnPropertyDescriptor(Reports.prototype, 'report'))
  Controller()(Reports)
  class App {}
  Module({ imports, controllers: [Reports] })(App)
  const app = await NestFactory.create(App, { logger: false })
  await app.listen(0, '127.0.0.1')
  const outcome = await fetch(await app.getUrl()).then((response) => response.text(), () => 'aborted')
  await sleep(1000)
  console.log(`${label}: the server closes ${order} the hook, and the request is ${outcome}`)
  return `${order} ${outcome}`
}
const apollo = (options) => GraphQLModule.forRoot({ driver: ApolloDriver, typeDefs: 'type Query { a: Int }', ...options })
const results = await Promise.all([
  closeDuringRequest('without Apollo', []),
  closeDuringRequest('with Apollo', [apollo()]),
  closeDuringRequest('with stopOnApplicationShutdown', [apollo({ stopOnApplicationShutdown: true })]),
])
process.exit(results.join() === 'after answered,before aborted,after aborted' ? 0 : 1)
JS
node --version
npm ls --depth 0
node close.js
