import { access, constants, stat, writeFile } from 'node:fs/promises'
import { dirname, sep } from 'node:path'
import type { Command } from '../command.js'
import { parseCommand } from './args.js'
import { CpuCost } from './cpu-cost.js'
import { help } from './help.js'
import { checkMemory } from './memory.js'
import { plot } from './plot.js'
import { simulate } from './simulate.js'
import { summaryOf } from './summary.js'
import { sweep } from './sweep.js'
import { table } from './table.js'
import { UsageError } from './usage-error.js'

/** `grapevine-rx simulate` */
export const simulateCommand: Command = async (argv, { stdout, stderr, signal, progress: { show, clear } }) => {
  const { setup, json, plot: plotted, help: wantsHelp } = parseCommand(argv)
  if (wantsHelp) return void stdout.write(help())
  checkMemory(Math.max(setup.nodes, ...(plotted?.sizes ?? [])))
  if (plotted !== undefined) await checkFile(plotted.file)
  const cpuAtRest = new CpuCost()
  const measures = await simulate(setup, { progress: (share, doing) => show(share, doing), signal, cpuAtRest })
  const curves = plotted === undefined ? undefined : await sweep(setup, plotted, measures, { progress: show, signal })
  clear()
  if (plotted !== undefined && curves !== undefined) {
    await writeFile(plotted.file, plot(setup, curves))
    stderr.write(`drew ${plotted.file}\n`)
  }
  if (!json) return void stdout.write(table(setup, measures, cpuAtRest))
  const summary = summaryOf(setup, measures)
  stdout.write(`${JSON.stringify(curves === undefined ? summary : { ...summary, curves }, null, 2)}\n`)
}

/** Checks that the file is writable before the simulation starts. */
const checkFile = async (file: string): Promise<void> => {
  if (file === '') throw new UsageError('--plot needs the name of a file') // a variable that is not set, say
  const there = await stat(file).catch(() => undefined)
  if (file.endsWith(sep) || there?.isDirectory() === true)
    throw new UsageError(`--plot ${file}: that is a folder; name a file in it`)
  const folder = dirname(file)
  const [written, what] = there === undefined ? [`${folder}/.`, `into ${folder}`] : [file, 'it']
  await access(written, constants.W_OK).catch((cause: unknown) => {
    throw new UsageError(`--plot ${file}: cannot write ${what}`, { cause })
  })
}
