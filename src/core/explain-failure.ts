import type { Failure } from './events.js'

/**
 * The evidence of a failure in plain words, on one line.
 *
 * @example explainFailure(failure) // 'It was silent for 1.2 s (phi 9.1). ada and cem could not connect to it.'
 */
export const explainFailure = ({ silentForMs, phi, evidence }: Failure): string => {
  const { unansweredBy, unreachableFrom, witnesses } = evidence
  const sentences = [`It was silent for ${(silentForMs / 1000).toFixed(1)} s (phi ${phi.toFixed(1)}).`]
  if (unansweredBy.length > 0) sentences.push(`It did not answer the probes of ${listOf(unansweredBy)}.`)
  if (unreachableFrom.length > 0) sentences.push(`${listOf(unreachableFrom)} could not connect to it.`)
  if (witnesses > 0)
    sentences.push(`${witnesses} other node${witnesses > 1 ? 's' : ''} had already declared it failed.`)
  return sentences.join(' ')
}

const listOf = (names: readonly string[]): string =>
  names.length === 1 ? names.join('') : `${names.slice(0, -1).join(', ')} and ${names.slice(-1).join('')}`
