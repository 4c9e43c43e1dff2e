import { markdown, milliseconds, whole } from '../show.js'
import type { IdleFigure } from './measure.js'

/** The CPU and memory of an idle process, by system. */
export const idleTable = (figures: readonly IdleFigure[]): string =>
  markdown(
    ['', 'CPU per second', 'resident memory', 'of it private'],
    figures.map(({ system, cpuMsPerSecond, residentMb, privateMb }) => [
      system,
      milliseconds(cpuMsPerSecond),
      `${whole(residentMb)} MB`,
      `${whole(privateMb)} MB`,
    ]),
  )
