import { readFileSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import type { Benchmark } from './flags.js'

/** Replaces the text between `<!-- NAME -->` and the next `<!-- end -->`. */
export const withTable = (page: string, name: Benchmark, table: string): string =>
  page.replace(new RegExp(`(?<=<!-- ${name} -->).*?(?=<!-- end -->)`, 's'), () => `\n\n${table}\n\n`)

/** Writes the table of one benchmark into a page, with its command, date and machine. */
export const writeTable = (path: string, name: Benchmark, table: string): void => {
  const command = ['npm run bench --', ...process.argv.slice(2).filter((flag) => flag !== '--write')].join(' ')
  const source = `\`${command}\` on ${new Date().toISOString().slice(0, 10)}, Node ${process.version}, ${availableParallelism()} cores.`
  writeFileSync(path, withTable(readFileSync(path, 'utf8'), name, `${table}\n\n${source}`))
}
