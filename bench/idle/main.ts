import { startNode, succeeds } from '../../test/support/processes.js'
import { markdown, mean, megabytes, milliseconds, paragraphs, progress, type Run } from '../lib/report.js'
import { serfGroup } from '../serf/agents.js'
import { type Group, measureIdle, nodeGroup } from './processes.js'

const floor: Group = { start: () => startNode(['bench/idle/floor.mjs'], { stdio: 'inherit' }) }

export const run: Run = async (options) => {
  const hasSerf = succeeds('serf', 'version')
  if (!hasSerf) progress('no Serf to compare with: apt-get install serf')
  const groups = {
    'a node': nodeGroup({}),
    'only RxJS and one connection': floor,
    ...(hasSerf && { 'a Serf agent': serfGroup }),
  }
  const { costs, method } = await measureIdle(Object.values(groups), options)
  const rows = Object.keys(groups).map((title, i) => {
    const { cpuMsPerSecond, residentBytes, privateBytes } = costs[i]!
    return [title, milliseconds(mean(cpuMsPerSecond)), megabytes(residentBytes), megabytes(privateBytes)]
  })
  return paragraphs(method, markdown(['process', 'CPU per second', 'resident memory', 'private memory'], rows))
}
