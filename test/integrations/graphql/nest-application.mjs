// Serves one @nestjs/graphql schema from three different servers and prints what their clients receive.
// nest-application.slow.test.ts installs the dependencies.
import 'reflect-metadata'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { setTimeout as delay } from 'node:timers/promises'
import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import {
  AbstractGraphQLDriver,
  Field,
  GraphQLModule,
  GraphQLSchemaHost,
  ObjectType,
  Query,
  Resolver,
  Subscription,
} from '@nestjs/graphql'
import { createPubSub } from 'grapevine-rx/graphql'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { createClient as createSseClient } from 'graphql-sse'
import { createHandler } from 'graphql-sse/lib/use/http'
import { createClient as createWsClient } from 'graphql-ws'
import { useServer } from 'graphql-ws/use/ws'
import { createYoga } from 'graphql-yoga'
import { WebSocket, WebSocketServer } from 'ws'

const cluster = new SimulatedCluster({ link: { latencyMs: 1 } })
const [pubsub, publisher] = cluster
  .startMany(['a', 'b'])
  .map((gossip) => createPubSub(gossip, { failsOn: 'possible-loss' }))
cluster.advanceBy(3000)
let subscriptions = 0

class Post {}
Field(() => Date)(Post.prototype, 'createdAt')
ObjectType('Post')(Post)

const subscribe = (trigger) => {
  subscriptions += 1
  return pubsub.asyncIterableIterator(trigger)
}

class Posts {
  unused() {}
  posted() {
    return subscribe('posted')
  }
  unwrapped() {
    return subscribe('unwrapped')
  }
}
const decorate = (name, decorator) =>
  decorator(Posts.prototype, name, Object.getOwnPropertyDescriptor(Posts.prototype, name))
decorate(
  'unused',
  Query(() => Boolean),
)
decorate(
  'posted',
  Subscription(() => Post),
)
decorate(
  'unwrapped',
  Subscription(() => Post, { resolve: (payload) => payload }),
)
Resolver()(Posts)

/** A driver that starts no server, because we only need Nest to build the schema. */
class NoServer extends AbstractGraphQLDriver {
  async start() {}
  async stop() {}
}

class App {}
Module({ imports: [GraphQLModule.forRoot({ driver: NoServer, autoSchemaFile: true })], providers: [Posts] })(App)

const app = await NestFactory.create(App, { logger: ['error'] })
await app.init()
const { schema } = app.get(GraphQLSchemaHost)

const listen = async (server) => {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `127.0.0.1:${server.address().port}/graphql`
}
const context = () => ({}) // Nest uses the context object to tell subscriptions apart
const wsServer = createServer()
useServer({ schema, context }, new WebSocketServer({ server: wsServer }))
// Neither handler has a `catch`, so a rejection would crash this process.
const sse = createHandler({ schema, context })
const yoga = createYoga({ schema, logging: false })
const sseServer = createServer((request, response) => void sse(request, response))
const yogaServer = createServer((request, response) => void yoga(request, response))
const clients = {
  'graphql-ws': createWsClient({ url: `ws://${await listen(wsServer)}`, webSocketImpl: WebSocket }),
  'graphql-sse': createSseClient({ url: `http://${await listen(sseServer)}`, retryAttempts: 0 }),
  Yoga: createSseClient({ url: `http://${await listen(yogaServer)}`, retryAttempts: 0 }),
}

/** Collects each result's post, or its error's extensions, until the subscription completes. */
const collect = async (results) => {
  const seen = []
  for await (const { data, errors } of results) seen.push(errors?.[0]?.extensions ?? data?.post)
  return seen
}
const outcomes = Object.entries(clients).flatMap(([server, client]) =>
  ['posted', 'unwrapped'].map(async (field) => {
    const seen = await collect(client.iterate({ query: `subscription { post: ${field} { createdAt } }` }))
    return { server, field, seen }
  }),
)
while (subscriptions < outcomes.length) await delay(5)
await publisher.publish('posted', { posted: { createdAt: new Date(0) } })
await publisher.publish('unwrapped', { createdAt: new Date(0) })
await cluster.advanceByAsync(100)
cluster.crash('b')
await cluster.advanceByAsync(40_000)
process.stdout.write(JSON.stringify(await Promise.all(outcomes)), () => process.exit())
