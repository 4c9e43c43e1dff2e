/** What an operator sees of dead letters without the inspector's token. The dashboard gets these types, too. */
import * as t from 'io-ts'

/** A `DeadLetter` without its event and its error, which may contain the data of customers. */
const DeadLetterSummary = t.type({
  key: t.string,
  id: t.string,
  source: t.keyof({ event: null, timer: null }),
  kind: t.string,
  reason: t.string,
  attempts: t.number,
  atMs: t.number,
})
export type DeadLetterSummary = t.TypeOf<typeof DeadLetterSummary>

export const SummaryPage = t.union([
  t.type({ letters: t.array(DeadLetterSummary), hasMore: t.boolean }),
  t.type({ error: t.string }),
])
export type SummaryPage = t.TypeOf<typeof SummaryPage>

/** The channels on which an observer asks a member for each next `SummaryPage`. */
export const deadLetterService = (type: string): string => `dead-letters:${type}`
