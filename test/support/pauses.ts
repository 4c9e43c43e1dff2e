import { filter, type Observable } from 'rxjs'
import type { Diagnostic } from '../../src/gossip/index.js'

/** Drops `own-pause`, which any node on the real clock reports if the machine stalls for a second. */
export const withoutPauses = (diagnostics$: Observable<Diagnostic>): Observable<Diagnostic> =>
  diagnostics$.pipe(filter(({ kind }) => kind !== 'own-pause'))
