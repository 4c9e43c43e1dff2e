/// <reference lib="esnext.temporal" />
import { Subscription } from 'rxjs'
import { realClock } from '../../../gossip/node/runtime/expiry-argument.js'

/**
 * Makes `Date` and `Temporal.Now` use the given clock until unsubscribed.
 *
 * @param refused Called for each expiry that comes from the real clock anyway, such as one computed before the test.
 */
export const simulateClocks = (now: () => number, refused: (error: Error) => void): Subscription => {
  const RealDate = Date
  const simulation = new Subscription()
  simulation.add(replace(realClock, { now: () => RealDate.now(), refused }))
  simulation.add(replace(globalThis, { Date: dateAt(now) }))
  // Temporal is optional in a build of Node.
  if ('Temporal' in globalThis) simulation.add(replace(Temporal.Now, temporalAt(now)))
  return simulation
}

/** Replaces an object's properties, and returns a function that restores them. */
const replace = <T extends object>(object: T, replacements: Partial<T>): (() => void) => {
  const originals = Object.fromEntries(Object.keys(replacements).map((name) => [name, Reflect.get(object, name)]))
  Object.assign(object, replacements)
  return () => void Object.assign(object, originals)
}

const dateAt = (now: () => number): DateConstructor =>
  new Proxy(Date, {
    get: (target, name): unknown => (name === 'now' ? now : Reflect.get(target, name)),
    construct: (target, args, subclass) =>
      Reflect.construct(target, args.length > 0 ? args : [now()], subclass) as Date,
  })

const temporalAt = (now: () => number): Partial<typeof Temporal.Now> => {
  const instant = (): Temporal.Instant => Temporal.Instant.fromEpochMilliseconds(now())
  const inZone = (zone: Temporal.TimeZoneLike = Temporal.Now.timeZoneId()): Temporal.ZonedDateTime =>
    instant().toZonedDateTimeISO(zone)
  return {
    instant,
    zonedDateTimeISO: inZone,
    plainDateTimeISO: (zone) => inZone(zone).toPlainDateTime(),
    plainDateISO: (zone) => inZone(zone).toPlainDate(),
    plainTimeISO: (zone) => inZone(zone).toPlainTime(),
  }
}
