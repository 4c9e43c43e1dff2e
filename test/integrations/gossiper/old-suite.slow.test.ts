import { join } from 'node:path'
import { oldPackage, runOld } from './old-script.js'

test("grapevine 1.x's real-network test suite passes unchanged against our Gossiper", async () => {
  const mocha = join(oldPackage, '../mocha/bin/mocha.js')
  const suite = join(oldPackage, 'test/gossiper.real.test.js')
  const { code, output } = await runOld([mocha, suite], 400_000)
  expect(output).toMatch(/^ {2}6 passing/m)
  expect(code).toBe(0)
}, 420_000)
