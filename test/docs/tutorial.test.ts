// Keeps the tutorial in sync with examples/fleet. It's built and run by scripts/check-tutorial.mjs.
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { links, read } from './support.js'
import { bodyOf, fileBlocks, firstVersions, pathOf, saveBlock, tutorialPages } from './tutorial.js'

const appFiles = ['server/src', 'page/src/app'].flatMap((folder) =>
  readdirSync(`examples/fleet/${folder}`).map((name) => `${folder}/${name}`),
)

test.each(appFiles)('the tutorial quotes examples/fleet/%s exactly', (path) => {
  const quotes = firstVersions.filter((block) => pathOf(block) === path).map(bodyOf)
  expect(quotes).toEqual([read(`examples/fleet/${path}`)])
})

test('every diff in the tutorial applies cleanly to the files from the earlier steps', () => {
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-tutorial-'))
  try {
    expect(() => fileBlocks.forEach((block) => saveBlock(folder, block))).not.toThrow()
  } finally {
    rmSync(folder, { recursive: true })
  }
})

test('the docs index lists the tutorial in reading order', () => {
  const listed = links(read('docs/README.md')).map((link) => `docs/${link}`)
  const start = listed.indexOf(tutorialPages[0]!)
  expect(listed.slice(start, start + tutorialPages.length)).toEqual(tutorialPages)
})

test('the README and the tutorial total at most 9,000 words, including code', () => {
  const words = ['README.md', ...tutorialPages].flatMap((page) => read(page).trim().split(/\s+/))
  expect(words.length).toBeLessThanOrEqual(9000)
})
