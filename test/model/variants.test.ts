import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { variants } from './variants.js'

const read = (file: string): string => readFileSync(`test/model/${file}`, 'utf8')

test('each rule of the model has a short variant that removes it', () => {
  const rules = read('rules.pml').match(/(?<=^ {2})\w+/gm)
  const removed = variants.filter(({ isLong }) => !isLong).flatMap(({ without }) => without ?? [])
  expect(removed).toEqual(rules)
})

test('the comments of the model name source files that exist', () => {
  const files = readdirSync('test/model').filter((file) => file.endsWith('.pml'))
  const named = files.flatMap((file) => read(file).match(/src\/[\w/-]+\.ts/g) ?? [])
  expect(named).not.toEqual([])
  expect(named.filter((path) => !existsSync(path))).toEqual([])
})
