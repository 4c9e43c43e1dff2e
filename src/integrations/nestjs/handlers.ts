import { Inject, Injectable, Logger, type OnModuleInit, SetMetadata } from '@nestjs/common'
import { DiscoveryService, MetadataScanner } from '@nestjs/core'
import { filter, type Observable } from 'rxjs'
import type { MembershipEvent } from '../../index.js'
import { GossipService } from './gossip.service.js'
import { stackOf } from '../../lib/show.js'

const updateKeys = 'grapevine-rx:update-keys'
const membershipKinds = 'grapevine-rx:membership-kinds'

/**
 * Calls the method for every update of these keys by another node; without keys, for every update. The argument is an
 * `Update`, as `updates$` emits it.
 *
 * @example
 * \@OnUpdate('load')
 * onLoad({ peer, value }: Update<{ load: number }>) {}
 */
export const OnUpdate = (...keys: string[]): MethodDecorator => SetMetadata(updateKeys, keys)

/**
 * Calls the method for every membership event of these kinds; without kinds, for every event. The argument is a
 * `MembershipEvent`, as `membership$` emits it.
 *
 * @example
 * \@OnMembership('failed', 'left')
 * onGone({ peer }: MembershipEvent) {}
 */
export const OnMembership = (...kinds: MembershipEvent['kind'][]): MethodDecorator =>
  SetMetadata(membershipKinds, kinds)

/** Connects the decorated methods of all providers and controllers to the streams, before the node starts. */
@Injectable()
export class GossipHandlers implements OnModuleInit {
  readonly #logger = new Logger('Gossip')

  constructor(
    @Inject(GossipService) private readonly gossip: GossipService,
    @Inject(DiscoveryService) private readonly discovery: DiscoveryService,
    @Inject(MetadataScanner) private readonly scanner: MetadataScanner,
  ) {}

  onModuleInit(): void {
    const wrappers = [...this.discovery.getProviders(), ...this.discovery.getControllers()]
    // A request-scoped class has no instance to call. An instance with several tokens is connected once.
    const singletons = wrappers.filter((wrapper) => wrapper.isDependencyTreeStatic())
    for (const instance of new Set(singletons.map((wrapper) => wrapper.instance as Record<string, unknown> | null))) {
      if (typeof instance !== 'object' || instance === null) continue
      for (const method of this.scanner.getAllMethodNames(Object.getPrototypeOf(instance) as object)) {
        this.#connect(instance, method)
      }
    }
  }

  #connect(instance: Record<string, unknown>, method: string): void {
    const handler = instance[method]
    if (typeof handler !== 'function') return
    const keys = Reflect.getMetadata(updateKeys, handler) as string[] | undefined
    const kinds = Reflect.getMetadata(membershipKinds, handler) as string[] | undefined
    const { updates$, membership$ } = this.gossip
    const call = async (event: unknown): Promise<void> => {
      await (handler as (event: unknown) => unknown).call(instance, event)
    }
    if (keys !== undefined) this.#subscribe(updates$.pipe(filter(({ key }) => isIn(keys, key))), call, method)
    if (kinds !== undefined) this.#subscribe(membership$.pipe(filter(({ kind }) => isIn(kinds, kind))), call, method)
  }

  /** A handler that throws or rejects is logged. It still receives later events. */
  #subscribe(events$: Observable<unknown>, call: (event: unknown) => Promise<void>, method: string): void {
    events$.subscribe((event) => {
      call(event).catch((cause: unknown) => {
        this.#logger.error(`the handler ${method} failed`, stackOf(cause))
      })
    })
  }
}

const isIn = (names: readonly string[], name: string): boolean => names.length === 0 || names.includes(name)
