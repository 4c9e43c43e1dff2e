/**
 * Lets the node leave when Nest abandons a shutdown. NestJS 11 does that if a lifecycle hook throws, and every version
 * does if it can't close a server or gateway. After a signal, Nest then exits the process immediately.
 *
 * No hook runs in that case, and the application can't be injected, so we have to wrap methods of its class.
 */
import { Logger, type Type } from '@nestjs/common'
import { NestApplicationContext } from '@nestjs/core'
import { stackOf } from '../../lib/show.js'

type Step = (this: NestApplicationContext, ...parameters: unknown[]) => Promise<unknown>

type Finisher = Type<{ finishFailedShutdown(): Promise<void> }>

/** The protected methods that follow `callDestroyHook`. Nest's subclasses override `dispose`. */
const laterSteps = ['callBeforeShutdownHook', 'dispose', 'callShutdownHook']

const wrappers = new WeakSet<Step>()

/**
 * Makes a failed shutdown call the provider's `finishFailedShutdown`, possibly more than once, in applications that have
 * the provider. The shutdown then fails with its original error. Idempotent.
 */
export const finishFailedShutdownsWith = (provider: Finisher): void => {
  const wrap = (target: object, name: string): void => {
    const step = Reflect.get(target, name) as Step | undefined
    if (step === undefined || wrappers.has(step)) return
    const wrapper: Step = async function (...parameters) {
      if (name === 'callDestroyHook') for (const later of laterSteps) wrap(this, later)
      try {
        return await step.apply(this, parameters)
      } catch (cause) {
        await finish(this, provider, cause)
        throw cause
      }
    }
    wrappers.add(wrapper)
    Object.defineProperty(target, name, { value: wrapper, writable: true, configurable: true })
  }
  wrap(NestApplicationContext.prototype, 'callDestroyHook')
  // In NestJS 11, `close` can also reject before its first step, if a startup hook has thrown.
  wrap(NestApplicationContext.prototype, 'close')
}

const finish = async (app: NestApplicationContext, provider: Finisher, cause: unknown): Promise<void> => {
  try {
    await instanceIn(app, provider)?.finishFailedShutdown()
  } catch (error) {
    if (error !== cause) new Logger('Gossip').error('the node could not leave its cluster', stackOf(error))
  }
}

const instanceIn = <T>(app: NestApplicationContext, provider: Type<T>): T | undefined => {
  try {
    return app.get(provider, { strict: false })
  } catch {
    return undefined // another application in this process, without a node
  }
}
