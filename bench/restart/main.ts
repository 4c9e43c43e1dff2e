import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { PostgresServer } from '../../test/support/postgres-server.js'
import { createWatchedProject } from '../../test/support/watched-project.js'
import { markdown, median, paragraphs, progress, type Run, whole } from '../lib/report.js'
import { type Restart, type Watcher, watchers, watchRestarts, type WatchResult } from './watchers.js'

const medianMs = ({ restarts }: WatchResult, time: keyof Restart): number =>
  median(restarts.map((restart) => restart[time]))

const rowsOf = async (project: string, watcher: Watcher, databaseUrl: string, count: number): Promise<string[][]> => {
  progress(watcher.title)
  const plain = await watchRestarts(project, watcher, { kind: 'plain' }, count)
  const results = {
    'a plain server': plain,
    'the library, in memory': await watchRestarts(project, watcher, { kind: 'library' }, count),
    'the library, with PostgreSQL': await watchRestarts(project, watcher, { kind: 'library', databaseUrl }, count),
  }
  return Object.entries(results).map(([title, result]) => {
    for (const warning of result.warnings) progress(warning)
    const times = (['endMs', 'startMs'] as const).flatMap((time) => [
      `${whole(medianMs(result, time))} ms`,
      result === plain ? '' : `${whole(medianMs(result, time) - medianMs(plain, time))} ms`,
    ])
    return [`\`${watcher.title}\``, title, ...times, whole(result.warnings.length)]
  })
}

export const run: Run = async ({ quick, runs }) => {
  const count = quick ? 1 : 5 * runs
  const project = createWatchedProject()
  const postgres = new PostgresServer()
  process.once('exit', () => {
    void postgres.stop()
    project.remove()
  })
  const rows: string[][] = []
  try {
    for (const path of ['package.json', 'dist']) cpSync(path, join(project.libraryFolder, path), { recursive: true })
    await postgres.start()
    for (const watcher of watchers)
      rows.push(...(await rowsOf(project.folder, watcher, postgres.connectionString, count)))
  } finally {
    await postgres.remove()
  }
  return paragraphs(
    'The application is a single process with a job and a shared map. "End" is the time from saving a file until the old process exits. ' +
      `"Start" is how long the new process takes to start listening and confirm a write. Each time is the median of ${count} restarts.`,
    markdown(['watcher', 'application', 'end', 'added', 'start', 'added', 'warnings'], rows),
  )
}
