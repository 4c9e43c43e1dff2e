import { digits, markdown, median, ratio } from '../lib/report.js'

const warmUpTurns = 2

interface Sample {
  readonly perSecond: number
  readonly cpuUs: number
  readonly allocatedKb: number
}

/**
 * Returns a function that measures `count` operations. `cpuMs` and `allocatedBytes` must return totals across all
 * processes.
 */
export const samplerFor =
  (cpuMs: () => Promise<number>, allocatedBytes: () => Promise<number>) =>
  async (count: number, work: () => Promise<void>): Promise<Sample> => {
    const bytesBefore = await allocatedBytes()
    const cpuBeforeMs = await cpuMs()
    const startMs = performance.now()
    await work()
    const perSecond = (1000 * count) / (performance.now() - startMs)
    const cpuUs = (1000 * ((await cpuMs()) - cpuBeforeMs)) / count
    return { perSecond, cpuUs, allocatedKb: ((await allocatedBytes()) - bytesBefore) / 1000 / count }
  }

/**
 * Measures the candidates and builds a table, using the first as the baseline. They take short turns, so background
 * load affects them equally.
 */
export const compare = async (
  title: string,
  turns: number,
  candidates: Record<string, () => Promise<Sample>>,
): Promise<string> => {
  const rows = Object.entries(candidates).map(([name, measure]) => ({ name, measure, samples: [] as Sample[] }))
  for (let turn = 0; turn < warmUpTurns + turns; turn++)
    for (const { measure, samples } of rows) samples.push(await measure())
  const typical = (row: number, figure: keyof Sample) =>
    median(rows[row]!.samples.slice(warmUpTurns).map((one) => one[figure]))
  return markdown(
    [title, 'per second', `compared with ${rows[0]!.name}`, 'CPU per operation', 'allocated by Node'],
    rows.map(({ name }, i) => [
      name,
      digits(typical(i, 'perSecond')),
      ratio(typical(i, 'perSecond') / typical(0, 'perSecond')),
      `${digits(typical(i, 'cpuUs'))} µs`,
      `${digits(typical(i, 'allocatedKb'))} kB`,
    ]),
  )
}
