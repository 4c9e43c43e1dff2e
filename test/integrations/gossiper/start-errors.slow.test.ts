import { execa } from 'execa'
import { reservePorts } from '../../support/ports.js'

/** Starts a Gossiper in its own process, because an uncaught exception would otherwise reach Jest. */
const startWith = async (options: object, callback: string) => {
  const script = `
    require('./test/support/patch-nssocket.cjs')
    require('tsx/cjs')
    const { Gossiper } = require('./src/integrations/gossiper/index.ts')
    new Gossiper(${JSON.stringify({ port: await reservePorts(), ...options })}).start(${callback})`
  return execa(process.execPath, ['-e', script], { reject: false })
}

const exposed = { address: '0.0.0.0', advertise: '127.0.0.1' }
const missingKeys = 'option "encryptionKeys" is missing'

test.each([
  [exposed, '', missingKeys],
  [exposed, "() => console.log('started')", missingKeys],
  [{ ...exposed, legacy: true }, '', missingKeys],
  [{ secure: true }, '', 'there is no option "secure"'],
])('a Gossiper with the options %j throws a ConfigError after start(%s)', async (options, callback, message) => {
  const { exitCode, stdout, stderr } = await startWith(options, callback)
  expect({ exitCode, stdout }).toEqual({ exitCode: 1, stdout: '' })
  expect(stderr).toContain(message)
})

test("a Gossiper doesn't throw a ConfigError that its callback takes", async () => {
  const { exitCode, stdout } = await startWith(exposed, '(error) => console.log(error.message)')
  expect(exitCode).toBe(0)
  expect(stdout).toContain(missingKeys)
})
