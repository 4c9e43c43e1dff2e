import { map, throwIfEmpty } from 'rxjs'
import { findingsOf } from '../../entities/inspection/findings.js'
import { checkId } from '../../entities/runtime/commands.js'
import type { EntityReport } from '../../entities/inspection/entity-status.js'
import { clusterCommand, type ClusterFlags, observe } from '../cluster.js'
import type { AddCommand } from '../command.js'
import { columns, jsonText, keyText, printable } from '../text.js'

export const entity: AddCommand = (program, environment) =>
  clusterCommand(program, 'entity <type> <id>')
    .summary('print where an entity is, and what waits for it')
    .description(
      'Prints the owner of an entity, its backup or store, its waiting commands, timers and events, and the size of its ' +
        'state. "!" marks what may make it slow. The state itself appears only if its type has the option "showStates".',
    )
    .option('--json', 'print JSON')
    .addHelpText('after', '\nExample:\n  grapevine-rx entity game 17 -c orders -s 10.0.0.1:9000')
    .action((type: string, id: string, flags: ClusterFlags & { readonly json?: boolean }) => {
      checkId(id, 'the look-up')
      return observe(flags, environment, (observer) => {
        const otherFormat = observer.explainOtherEntities(type)
        if (otherFormat !== undefined) throw new Error(otherFormat)
        return observer.entity$(type, id).pipe(
          throwIfEmpty(() => new Error(whyNoReport(type, [...observer.entityHosts.keys()]))),
          map((report) => (flags.json ? jsonText(report) : textOf(report))),
        )
      })
    })

const whyNoReport = (type: string, types: readonly string[]): string => {
  if (types.includes(type)) return `no member has answered; name a --seed that has the entities "${type}"`
  const known = types.length === 0 ? 'nor any others' : `only ${types.toSorted().map(keyText).join(', ')}`
  return `no live member holds the entities "${type}", ${known}`
}

const textOf = (report: EntityReport): string => {
  const { type, id, shard, source, replica } = report
  const rows = findingsOf(report).map(({ label, text, isProblem }) => [`${isProblem ? '!' : ' '} ${label}`, text])
  const state = replica?.contents?.state ?? []
  return [`${type} ${id} is in shard ${shard}, says ${source}.`, ...columns(rows)]
    .concat(state)
    .map(printable)
    .join('\n')
}
