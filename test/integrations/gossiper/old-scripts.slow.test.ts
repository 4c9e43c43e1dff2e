import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { oldPackage, runOld } from './old-script.js'

/** Counts the lines of `output` that match `line`. */
const count = (output: string, line: RegExp): number => output.split('\n').filter((text) => line.test(text)).length

/**
 * The timeout for the 100-peer scripts. Discovery takes about 20 s of CPU time. Other tests may leave a script an eighth
 * of a core, and it then takes ten minutes, because its peers time out and try again.
 */
const hundredPeersMs = 900_000

const simulation = (name: string): string => join(oldPackage, 'simulation', name)

test("grapevine 1.x's README example delivers a late joiner's update to all 20 peers", async () => {
  const readme = readFileSync(join(oldPackage, 'README.md'), 'utf8')
  const usage = readme.slice(readme.indexOf('### Usage'), readme.indexOf('### API'))
  const example = usage.split('\n').filter((line) => line.startsWith('    '))
  const line = /^peer 127\.0\.0\.1:9999 set somekey to somevalue$/
  const { output } = await runOld(['--eval', example.join('\n')], 60_000, (said) => count(said, line) >= 20)
  expect(count(output, line)).toBe(20)
}, 70_000)

test("grapevine 1.x's simulation/example.js delivers every update when all 21 peers write the same key", async () => {
  const line = /^peer {2}127\.0\.0\.1:\d+ {2}set {2}somekey {2}to {2}\{ x: 1, y: 2 \}$/
  // Each of the 20 listening peers gets an update from the other 20 peers.
  const { output } = await runOld([simulation('example.js')], 90_000, (said) => count(said, line) >= 400)
  expect(count(output, line)).toBe(400)
}, 100_000)

test("grapevine 1.x's simulation/s1.js propagates a value to 100 peers", async () => {
  const { code, output } = await runOld([simulation('s1.js')], hundredPeersMs)
  expect(output).toMatch(/^fully propogated$/m)
  expect(code).toBe(0)
}, 910_000)

test("grapevine 1.x's simulation/s3.js connects 100 peers through two seeds", async () => {
  const { code, output } = await runOld([simulation('s3.js')], hundredPeersMs)
  expect(output).toMatch(/^all peers know about each other$/m)
  expect(code).toBe(0)
}, 910_000)

test("grapevine 1.x's simulation/s2.js reports a stopped peer as dead, then as alive when it returns 30 s later", async () => {
  const dead = /thinks 127\.0\.0\.1:9020 is dead$/
  const alive = /thinks 127\.0\.0\.1:9020 is alive$/
  const args = [join(__dirname, 'fixtures/timers-after-join.cjs'), simulation('s2.js')]
  const { output } = await runOld(args, hundredPeersMs, (said) => count(said, alive) >= 99)
  expect(count(output, dead)).toBe(99)
  expect(count(output, alive)).toBe(99)
}, 910_000)
