// Reads the job board's files out of the tutorial. A block that starts with a path is a whole file, or a diff to one.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type Block, blocksOf } from './support.js'

/** The ten-minute guide, which builds a separate app from the same kind of blocks. */
export const shortGuide = 'docs/guides/nestjs-and-angular.md'

/** The guides that build the job board, in reading order. */
export const tutorialPages = ['streams', 'nestjs', 'browsers', 'testing-marbles', 'nestjs-deploys'].map(
  (name) => `docs/guides/${name}.md`,
)

/** Returns the project file that a block creates or changes, if any. */
export const pathOf = ({ code }: Block): string | undefined => /^\/\/ ((?:server|page)\/\S+)\n/.exec(code)?.[1]

/** Returns a block's code without the line that names its file. */
export const bodyOf = ({ code }: Block): string => code.slice(code.indexOf('\n') + 1)

export const fileBlocks = tutorialPages.flatMap(blocksOf).filter((block) => pathOf(block) !== undefined)

/** The first version of each file, before later sections extend it. */
export const firstVersions = fileBlocks.filter(
  (block) => block === fileBlocks.find((other) => pathOf(other) === pathOf(block)),
)

/** The marble guide's protocol tests, which readers collect in one file. */
export const protocolSpec = blocksOf('docs/guides/testing-marbles.md')
  .filter((block) => block.language === 'ts' && pathOf(block) === undefined)
  .map(({ code }) => code)
  .join('\n')

/** Applies a diff whose hunks are separated by blank lines. Throws unless each hunk matches exactly once. */
const applyDiff = (source: string, diff: Block): string =>
  bodyOf(diff)
    .split(/^\n/m)
    .reduce((text, hunk) => {
      const before = hunk.replace(/^\+.*\n|^./gm, '')
      const after = hunk.replace(/^-.*\n|^./gm, '')
      const parts = text.split(before)
      if (parts.length !== 2) throw new Error(`${diff.page}:${diff.line}: expected exactly one match for:\n${before}`)
      return parts.join(after)
    }, source)

/** Saves one of `fileBlocks` in a project folder, as a reader would. */
export const saveBlock = (folder: string, block: Block): void => {
  const file = join(folder, pathOf(block)!)
  mkdirSync(dirname(file), { recursive: true })
  writeFileSync(file, block.language === 'diff' ? applyDiff(readFileSync(file, 'utf8'), block) : block.code)
}
