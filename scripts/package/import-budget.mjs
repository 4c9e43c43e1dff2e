// Limits what `import 'grapevine-rx'` loads on top of RxJS, because that determines how much it slows down startup.
// Nothing is timed here, so a busy machine can't fail the check. `npm run bench -- --import` reports the time.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Failed, manifest, project, run } from './steps.mjs'

// When you raise a limit, leave about 15% headroom, so that only a substantial addition fails the check.
const maxFiles = 20
const maxBytes = 980_000
/** The built-in modules that the import may load. Others, such as `http`, should be loaded on first use. */
const allowedBuiltIns =
  'async_hooks crypto dgram dns/promises events fs fs/promises net os stream timers/promises tls tty util v8'.split(' ')

/**
 * A program that prints what the import loads. The main entry point is CommonJS, so everything goes through `require`.
 */
const program = `
  import { statSync } from 'node:fs'
  import Module, { createRequire, isBuiltin } from 'node:module'
  const { cache } = createRequire(import.meta.url)
  await import('rxjs')
  const loadedBefore = new Set(Object.keys(cache))
  const builtIns = new Set()
  const { require } = Module.prototype
  Module.prototype.require = function (name) {
    if (isBuiltin(name)) builtIns.add(name.replace('node:', ''))
    return require.call(this, name)
  }
  await import('${manifest.name}')
  const sizes = Object.keys(cache).filter((file) => !loadedBefore.has(file)).map((file) => statSync(file).size)
  console.log(JSON.stringify({ sizes, builtIns: [...builtIns].sort() }))`

export function checkImportBudget() {
  writeFileSync(join(project, 'import-budget.mjs'), program)
  const { sizes, builtIns } = JSON.parse(run(process.execPath, ['import-budget.mjs']))
  const bytes = sizes.reduce((sum, size) => sum + size, 0)
  const advice = 'load the new code on first use, or raise the budget in scripts/package/import-budget.mjs'
  const unexpected = builtIns.filter((name) => !allowedBuiltIns.includes(name))
  if (sizes.length === 0) throw new Failed('the import loads no CommonJS files, so this check needs updating')
  if (sizes.length > maxFiles) throw new Failed(`the import loads ${sizes.length} files (limit ${maxFiles}); ${advice}`)
  if (bytes > maxBytes) throw new Failed(`the import loads ${bytes} bytes (limit ${maxBytes}); ${advice}`)
  if (unexpected.length > 0) throw new Failed(`the import now loads Node's ${unexpected.join(', ')}; ${advice}`)
  return `${sizes.length} files, ${(bytes / 1000).toFixed(0)} kB, ${builtIns.length} built-in modules`
}
