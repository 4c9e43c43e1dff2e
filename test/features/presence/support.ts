import type { PresenceList } from 'grapevine-rx/presence'
import type { Observable } from 'rxjs'

export const record = <T>(stream$: Observable<T>): T[] => {
  const values: T[] = []
  stream$.subscribe((value) => values.push(value))
  return values
}

export const idsOf = (list: PresenceList<unknown>): string[] => list.items.map(({ id }) => id)
