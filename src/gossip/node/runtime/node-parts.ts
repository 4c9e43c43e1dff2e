import { DiagnosticPrinter, stderrLog } from './diagnostic-printer.js'
import { Draining } from './draining.js'
import type { Driver } from './driver.js'
import { StandDowns } from './stand-downs.js'
import { StatusTracker } from './status.js'
import { Streams } from './streams.js'
import { TypedValues } from './typed-values.js'
import { OwnValues } from './own-values.js'

/** The components behind a node's public methods and streams. */
export type NodeParts = Readonly<ReturnType<typeof createParts>>

export const createParts = (driver: Driver, isSimulated: boolean) => {
  const values = new TypedValues(driver.config)
  const printer = new DiagnosticPrinter(driver.environment.clock, stderrLog(isSimulated))
  const streams = new Streams(driver, values, printer)
  const tracker = new StatusTracker(driver, streams)
  const draining = new Draining(driver, tracker.stopped$, streams.effects$('flushed'))
  const standDowns = new StandDowns(driver, streams, tracker)
  return { driver, streams, tracker, values, own: new OwnValues(values, driver), draining, standDowns }
}
