import 'reflect-metadata'
import {
  type CallHandler,
  Catch,
  Controller,
  type ExecutionContext,
  Inject,
  ParseIntPipe,
  UseFilters,
  UseGuards,
  UseInterceptors,
} from '@nestjs/common'
import { Ctx, EventPattern, MessagePattern, type NatsContext, Payload, RpcException } from '@nestjs/microservices'
import type { GossipContext } from 'grapevine-rx/nestjs/microservices'
import { concat, finalize, from, map, NEVER, type Observable, of, range, tap, throwError } from 'rxjs'
import { gate } from '../scenarios/support.js'

export const noted: unknown[] = []

/** The injection token for the object that identifies a service instance. */
export const identity = Symbol('identity')

const wrapping = {
  intercept: (_: ExecutionContext, next: CallHandler) =>
    next.handle().pipe(map((value: unknown) => ({ wrapped: value }))),
}
const transaction = {
  intercept: (_: ExecutionContext, next: CallHandler) =>
    next.handle().pipe(tap({ complete: () => noted.push('commit'), unsubscribe: () => noted.push('cancelled') })),
}
const onlyAdmin = { canActivate: (context: ExecutionContext) => context.switchToRpc().getData() === 'admin' }

@Catch()
class BrokenFilter {
  catch(): never {
    throw new Error('the filter is broken')
  }
}

type Context = GossipContext | NatsContext
const patternOf = (context: Context): string => ('getSubject' in context ? context.getSubject() : context.getPattern())

@Controller()
export class Handlers {
  readonly #statementsEnded = gate()

  constructor(@Inject(identity) private readonly identity: object) {}

  @MessagePattern({ cmd: 'sum', version: 1 })
  sum(numbers: number[]): number {
    return numbers.reduce((a, b) => a + b)
  }

  @MessagePattern('each')
  each(values: unknown[]): Observable<unknown> {
    return from(values)
  }

  @MessagePattern('nothing')
  async nothing(): Promise<void> {
    await Promise.resolve()
  }

  @MessagePattern('number')
  number(@Payload(ParseIntPipe) value: number): number {
    return value
  }

  @MessagePattern('guarded')
  @UseGuards(onlyAdmin)
  @UseInterceptors(wrapping)
  guarded(): string {
    return 'welcome'
  }

  @MessagePattern('receipt')
  receipt(): object {
    return new (class Receipt {
      readonly paidAt = new Date(0)
    })()
  }

  @MessagePattern('bigint')
  bigint(): bigint {
    return 1n
  }

  @MessagePattern('partial')
  partial(error: string | object): Observable<number> {
    return concat(
      of(1, 2),
      throwError(() => new RpcException(error)),
    )
  }

  @MessagePattern('bug')
  bug(): never {
    throw new Error('a secret')
  }

  @MessagePattern('broken-filter')
  @UseFilters(BrokenFilter)
  brokenFilter(): never {
    throw new Error('a secret')
  }

  @MessagePattern('rows')
  rows(count: number): Observable<object> {
    return range(count).pipe(map((id) => ({ id, text: 'x'.repeat(500) })))
  }

  @MessagePattern('never')
  never(): Observable<never> {
    noted.push('called')
    return NEVER
  }

  /**
   * Resolves only after the `statements` stream is torn down, which means that their shared caller has disconnected.
   */
  @MessagePattern('transfer')
  @UseInterceptors(transaction)
  async transfer(): Promise<void> {
    noted.push('called')
    await this.#statementsEnded.passed
  }

  @MessagePattern('statements')
  @UseInterceptors(transaction)
  async statements(): Promise<Observable<never>> {
    return this.never().pipe(finalize(() => this.#statementsEnded.open()))
  }

  @MessagePattern('mail')
  mail(user: string): void {
    noted.push(`mail: ${user}`)
  }

  @MessagePattern('metadata')
  metadata(@Ctx() context: Context): void {
    noted.push(context.getMetadata() ?? 'none')
  }

  @MessagePattern('time.*')
  anyZone(): string {
    return 'any zone'
  }

  @MessagePattern('time.utc')
  utc(): string {
    return 'UTC'
  }

  @EventPattern('note')
  note(value: unknown): void {
    noted.push(value)
  }

  @EventPattern('ordered')
  @UseInterceptors(wrapping)
  intercepted(sku: string): void {
    noted.push(`intercepted: ${sku}`)
  }

  @EventPattern('ordered')
  failing(sku: string): void {
    noted.push(`failing: ${sku}`)
    throw new Error('no stock')
  }

  @EventPattern('user.*.created')
  userCreated(@Ctx() context: Context): void {
    noted.push(`user.*.created: ${patternOf(context)}`)
  }

  @EventPattern('audit.>')
  audit(@Ctx() context: Context): void {
    noted.push(`audit.>: ${patternOf(context)}`)
  }

  @EventPattern('work')
  work(_: unknown): void {
    noted.push(this.identity)
  }

  @EventPattern('report', { queue: 'reports' })
  report(value: number): void {
    noted.push(value)
  }
}
