import { firstValueFrom, from, takeUntil, timeout } from 'rxjs'
import { createSharedMap, holdersOf } from '../../shared-map/create-shared-map.js'
import { clusterCommand, type ClusterFlags, observe } from '../cluster.js'
import { type AddCommand, whenAborted } from '../command.js'

/** Members take over the entries of a crashed writer within a few seconds. The map is not ready meanwhile. */
const readyTimeoutMs = 10_000

export const map: AddCommand = (program, { stdout, signal }) =>
  clusterCommand(program, 'map <name> [key]')
    .summary('print the values of a shared map')
    .description(
      'Prints one value of a shared map, or all its values, as JSON. It also prints values that the schema of the ' +
        'application hides. To change a value, use "set --map" or "delete --map".',
    )
    .option('--json', 'print JSON, which is the default')
    .addHelpText('after', '\nExample:\n  grapevine-rx map flags beta -c orders -s 10.0.0.1:9000')
    .action(async (name: string, key: string | undefined, flags: ClusterFlags) => {
      await observe(flags, signal, async (gossip) => {
        const shared = createSharedMap(gossip, name) // an observer publishes nothing, so no member waits for this copy
        if (holdersOf(gossip, name).length === 0) {
          throw new Error(`no live member has a shared map "${name}"; use the name that createSharedMap gets`)
        }
        const incomplete = (): never => {
          throw new Error(`the shared map "${name}" is not complete at the seed; try again, or name another --seed`)
        }
        const ready$ = from(shared.ready()).pipe(timeout({ first: readyTimeoutMs, with: incomplete }))
        await firstValueFrom(ready$.pipe(takeUntil(whenAborted(signal))), { defaultValue: undefined })
        if (signal.aborted) return
        const sorted = [...shared.entries()].sort(([one], [other]) => (one < other ? -1 : 1))
        const found = key === undefined ? Object.fromEntries(sorted) : shared.get(key)
        if (found === undefined) throw new Error(`the shared map "${name}" has no "${key}"`)
        stdout.write(`${JSON.stringify(found, null, 2)}\n`)
      })
    })
