// A child process for the benchmark in nestjs.ts, acting as either the service or the caller. Its parent calls the
// commands below.
import 'reflect-metadata'
import type { AddressInfo, Server } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import { Controller, Module, type ModuleMetadata, type Type } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { type ClientProxy, ClientProxyFactory, MessagePattern, Transport } from '@nestjs/microservices'
import { firstValueFrom, lastValueFrom } from 'rxjs'
import { GossipModule, GossipService } from '../../src/integrations/nestjs/index.js'
import { GossipClient, gossipTransport } from '../../src/integrations/nestjs/microservices/index.js'
import { serve } from '../lib/commands.js'
import { allocatedBytes, cpuMs } from '../lib/usage.js'

const value = { sku: 'tea-4711', quantity: 3 }
const encryptionKeys = [Buffer.alloc(32, 1).toString('base64')]
const quiet = { logger: false } as const

@Controller()
class Echo {
  @MessagePattern('echo')
  echo(question: unknown): unknown {
    return question
  }
}

const moduleOf = (metadata: ModuleMetadata): Type => {
  @Module(metadata)
  class AppModule {}
  return AppModule
}

/** Returns the options for one of Nest's built-in transports. */
const optionsOf = (system: Exclude<System, 'ours'>, port: number) =>
  system === 'tcp'
    ? ({ transport: Transport.TCP, options: { host: '127.0.0.1', port } } as const)
    : ({
        transport: Transport.NATS,
        options: { servers: `127.0.0.1:${port}`, noAsyncTraces: system === 'tunedNats' },
      } as const)

let client: ClientProxy

const commands = {
  /**
   * Starts the service, and returns the port that the caller should connect to. `natsPort` is 0 if there's no broker.
   */
  async startService(system: System, natsPort: number) {
    if (system === 'ours') {
      const module = moduleOf({
        imports: [GossipModule.forRoot({ cluster: 'bench', encryptionKeys })],
        controllers: [Echo],
      })
      const app = await NestFactory.createMicroservice(module, { ...gossipTransport(), ...quiet })
      await app.listen()
      return app.get<GossipService>(GossipService).address.port
    }
    const options = optionsOf(system, natsPort)
    const app = await NestFactory.createMicroservice(moduleOf({ controllers: [Echo] }), { ...options, ...quiet })
    await app.listen()
    return system === 'tcp' ? (app.unwrap<Server>().address() as AddressInfo).port : natsPort
  },

  async startCaller(system: System, port: number) {
    if (system !== 'ours') {
      client = ClientProxyFactory.create(optionsOf(system, port))
      return
    }
    const imports = [GossipModule.forRoot({ cluster: 'bench', encryptionKeys, seeds: `127.0.0.1:${port}` })]
    const app = await NestFactory.createApplicationContext(moduleOf({ imports, providers: [GossipClient] }), quiet)
    client = app.get(GossipClient)
  },

  async send(count: number, inFlight: number) {
    let left = count
    const sendInTurn = async (): Promise<void> => {
      while (left-- > 0) await lastValueFrom(client.send('echo', value), { defaultValue: undefined })
    }
    await Promise.all(Array.from({ length: inFlight }, sendInTurn))
  },

  /** Calls as most services do: now and then, and with `firstValueFrom`. */
  async sendSparsely(count: number, pauseMs: number) {
    for (let i = 0; i < count; i++) {
      await firstValueFrom(client.send('echo', value), { defaultValue: undefined })
      await setTimeout(pauseMs)
    }
  },

  cpuMs,
  allocatedBytes,
}

export type System = 'ours' | 'nats' | 'tunedNats' | 'tcp'
export type Commands = typeof commands

serve(commands)
