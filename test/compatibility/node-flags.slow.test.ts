import { execaSync } from 'execa'

const program = "(await import('./src/lib/check-platform.ts')).checkPlatform(process.versions)"

test.each([
  ['the command line', ['--no-async-context-frame'], {}],
  ['NODE_OPTIONS', [], { NODE_OPTIONS: '--no-async-context-frame' }],
])('checkPlatform refuses --no-async-context-frame from %s', (_, flags, env) => {
  const args = [...flags, '--import=tsx', '--input-type=module', '--eval', program]
  expect(() => execaSync(process.execPath, args, { env })).toThrow(/ConfigError: .* Remove that flag/)
})
