import { map, type Observable, throwIfEmpty } from 'rxjs'
import { findingsOf } from '../../../features/entities/inspection/findings.js'
import { checkId } from '../../../features/entities/runtime/commands.js'
import type { EntityReport } from '../../../features/entities/inspection/entity-status.js'
import type { DeadLetterSummary } from '../../../features/entities/inspection/dead-letter-summary.js'
import { formatAge } from '../../../features/common/words.js'
import { printable } from '../../../lib/printable.js'
import { clusterCommand, type ClusterFlags, observe } from '../cluster.js'
import type { AddCommand } from '../command.js'
import type { Observer } from '../observer.js'
import { columns, jsonText, keyText, tableOf } from '../text.js'

export const entity: AddCommand = (program, environment) =>
  clusterCommand(program, 'entity <type> <id>')
    .summary('print where an entity is, and what waits for it')
    .description(
      'Prints the owner of an entity, its store, its waiting commands, timers and events, and the size of its ' +
        'state. "!" marks what may make it slow. The state itself appears only if its type has the option "showStates".',
    )
    .option('--json', 'print JSON')
    .addHelpText('after', '\nExample:\n  grapevine-rx entity game 17 -c orders -s 10.0.0.1:7820')
    .action((type: string, id: string, flags: ClusterFlags) => {
      checkId(id, 'the look-up')
      return observe(flags, environment, (observer) =>
        requireAnswer$(observer, type, observer.entity$(type, id)).pipe(
          map((report) => (flags.json ? jsonText(report) : textOf(report))),
        ),
      )
    })

export const deadLetters: AddCommand = (program, environment) =>
  clusterCommand(program, 'dead-letters <type>')
    .summary('list the dead letters of a type of entities')
    .description(
      'Lists the events that were given up and the timers that are quarantined, the oldest first. To see the event and ' +
        'its error, or to retry or discard it, use the inspector with its token: see docs/guides/operations.md.',
    )
    .option('--json', 'print JSON')
    .addHelpText('after', '\nExample:\n  grapevine-rx dead-letters order -c orders -s 10.0.0.1:7820')
    .action((type: string, flags: ClusterFlags) =>
      observe(flags, environment, (observer) =>
        requireAnswer$(observer, type, observer.deadLetters$(type)).pipe(
          map((letters) => letters.toSorted((a, b) => a.atMs - b.atMs)),
          map((letters) => (flags.json ? jsonText(letters) : deadLetterTable(type, letters))),
        ),
      ),
    )

const requireAnswer$ = <T>(observer: Observer, type: string, answer$: Observable<T>): Observable<T> => {
  const otherFormat = observer.explainOtherEntities(type)
  if (otherFormat !== undefined) throw new Error(otherFormat)
  return answer$.pipe(throwIfEmpty(() => new Error(whyNoAnswer(type, [...observer.entityHosts.keys()]))))
}

const whyNoAnswer = (type: string, types: readonly string[]): string => {
  if (types.includes(type)) return `no member has answered; name a --seed that has the entities "${type}"`
  const known = types.length === 0 ? 'nor any others' : `only ${types.toSorted().map(keyText).join(', ')}`
  return `no live member holds the entities "${type}", ${known}`
}

const textOf = (report: EntityReport): string => {
  const { type, id, source, contents } = report
  const rows = findingsOf(report).map(({ label, text, isProblem }) => [`${isProblem ? '!' : ' '} ${label}`, text])
  const state = contents?.state ?? []
  return [`${type} ${id} as ${source} sees it:`, ...columns(rows)].concat(state).map(printable).join('\n')
}

const deadLetterTable = (type: string, letters: readonly DeadLetterSummary[]): string => {
  if (letters.length === 0) return `The entities "${type}" have no dead letters.`
  return tableOf(letters, {
    KEY: ({ key }) => printable(key),
    ENTITY: ({ id }) => printable(id),
    KIND: ({ source, kind }) => `${source} ${printable(kind)}`,
    REASON: ({ reason }) => printable(reason),
    ATTEMPTS: ({ attempts }) => String(attempts),
    'GIVEN UP': ({ atMs }) => formatAge(Date.now() - atMs),
  }).join('\n')
}
