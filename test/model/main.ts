// npm run model: checks variants of the model, and fails if one of them ends otherwise than expected.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseFlags } from './flags.js'
import { check, installSpin } from './spin.js'
import type { Variant } from './variants.js'

const { chosen, showsSteps } = parseFlags(process.argv.slice(2))

const interruption = new AbortController()
process.on('SIGINT', () => interruption.abort())
process.on('SIGTERM', () => interruption.abort())

/** Checks one variant, completes its line, and returns whether it has ended as expected. */
const checkAndPrint = async (variant: Variant): Promise<boolean> => {
  const folder = await mkdtemp(join(tmpdir(), 'grapevine-rx-model-'))
  const startMs = performance.now()
  const outcome = await check(variant, folder, interruption.signal).finally(() => rm(folder, { recursive: true }))
  const seconds = (performance.now() - startMs) / 1000

  const isExpected = outcome.kind === (variant.without === undefined ? 'holds' : 'fails')
  const result = outcome.kind === 'fails' ? `fails ${outcome.property}` : outcome.kind
  const cost = `${outcome.states.toLocaleString('en').padStart(10)} states ${seconds.toFixed(1).padStart(6)} s`
  console.log(`${isExpected ? 'ok   ' : 'WRONG'} ${result.padEnd(30)} ${cost}`)
  if (outcome.kind === 'incomplete') console.log(outcome.output)
  if (outcome.kind === 'fails' && (showsSteps || !isExpected)) {
    for (const step of outcome.steps) console.log(`        ${step}`)
  }
  return isExpected
}

try {
  installSpin()
  const wrong: string[] = []
  for (const [index, variant] of chosen.entries()) {
    const progress = `${index + 1}/${chosen.length}`
    process.stdout.write(`${progress.padStart(5)} ${variant.name.padEnd(34)}`)
    if (!(await checkAndPrint(variant))) wrong.push(variant.name)
  }
  if (wrong.length > 0) throw new Error(`These variants did not end as expected: ${wrong.join(', ')}`)
  console.log('Each variant ended as expected.')
} catch (error) {
  const { aborted } = interruption.signal
  console.error(aborted ? '\nInterrupted.' : (error as Error).message)
  process.exitCode = aborted ? 130 : 1
}
