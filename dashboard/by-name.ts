const collator = new Intl.Collator(undefined, { numeric: true })

/** Sorts `api-2` before `api-10`. */
export const byName = (one: { name: string }, other: { name: string }): number => collator.compare(one.name, other.name)
