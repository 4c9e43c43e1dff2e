import { markdown, milliseconds, whole } from '../show.js'
import type { IdleFigure } from './measure.js'

/** The CPU and memory of an idle process, by system. */
export const idleTable = (figures: readonly IdleFigure[]): string =>
  markdown(
    ['', 'CPU per second', 'resident memory'],
    figures.map(({ system, cpuMsPerSecond, residentMb }) => [
      system,
      milliseconds(cpuMsPerSecond),
      `${whole(residentMb)} MB`,
    ]),
  )
