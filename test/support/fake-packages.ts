import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const roots: string[] = []

afterEach(() => {
  jest.resetModules()
  for (const root of roots.splice(0)) rmSync(root, { recursive: true })
})

/** Installs an empty package outside the working directory and loads it, for one test. Returns its folder. */
export const loadFakePackage = (name: string, version: string, parent = ''): string => {
  const root = mkdtempSync(join(tmpdir(), 'fake-package-'))
  roots.push(root)
  const folder = join(root, parent, 'node_modules', name)
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ name, version }))
  writeFileSync(join(folder, 'index.js'), '')
  jest.requireActual(join(folder, 'index.js'))
  return folder
}
