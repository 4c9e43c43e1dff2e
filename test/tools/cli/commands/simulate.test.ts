import { runProgram } from '../../../../src/tools/cli/program.js'

const run = async (line: string, { isTTY = false } = {}) => {
  const written = { out: '', err: '' }
  const status = await runProgram(line.split(' ').filter(Boolean), {
    version: '1.2.3',
    stdout: {
      write: (text: string) => {
        written.out += text
      },
    },
    stderr: {
      isTTY,
      write: (text: string) => {
        written.err += text
      },
    },
    signal: new AbortController().signal,
  })
  return { status, ...written }
}
const quick = 'simulate --nodes 4 --duration-s 5 --writes 1 --newcomers 1 --crashes 1 --seed 3'

test('`simulate` prints the setup and a table of measurements', async () => {
  const { status, out, err } = await run(`${quick} --loss 0.05`)
  expect({ status, err }).toEqual({ status: 0, err: '' })
  expect(out.replace(/\d+([.,]\d+)?/g, '#').replace(/ +/g, ' ')).toBe(
    `
# nodes, # ms latency, # ms jitter, # % loss, seed #

 min median max samples
startup, until all nodes know each other # s # s # s #
write reaches half of the nodes # s # s # s #
write reaches # % of the nodes # s # s # s #
write reaches all nodes # s # s # s #
join seen by half of the nodes # s # s # s #
join seen by all nodes # s # s # s #
crash first detected # s # s # s #
crash detected by half of the nodes # s # s # s #
crash detected by all nodes # s # s # s #

false failures per node-hour # (below #) # in # node-hours
messages per node-second # idle, for # s
bytes per node-second # idle
CPU per node-second # ms idle, simulator included
rumor bytes per node per write #
largest message, bytes # idle; # in the whole run
`.trimStart(),
  )
})

test('`simulate --json` prints the same output for the same flags [slow]', async () => {
  const { out } = await run(`${quick} --json`)
  expect(JSON.parse(out)).toMatchObject({
    setup: { nodes: 4, seed: 3 },
    times: { writeAllMs: { samples: 1 }, crashAllMs: { samples: 1, median: expect.any(Number) as number } },
    falseFailures: 0,
  })
  expect((await run(`${quick} --json`)).out).toBe(out)
})

test('`simulate` passes its flags to the simulation, the network and the nodes [slow]', async () => {
  const { out } = await run(
    `${quick} --json --loss 0.05 --latency-ms=20 --split-s 1 -o tuning.fanout=2 -o tuning.suspectPhi=4`,
  )
  expect(JSON.parse(out)).toMatchObject({
    setup: {
      durationS: 5,
      splitS: 1,
      latencyMs: 20,
      jitterMs: 2,
      loss: 0.05,
      options: { tuning: { fanout: 2, suspectPhi: 4 } },
    },
  })
})

test.each([
  ['--help', 'Prepare a cluster'],
  ['simulate -h', '--loss <p>'],
  ['help members', '--cluster <name>'],
  ['--version', '1.2.3'],
])('"grapevine-rx %s" prints "%s" and succeeds', async (line, words) => {
  expect(await run(line)).toEqual({ status: 0, out: expect.stringContaining(words) as string, err: '' })
})

test.each([
  ['', 'Usage: grapevine-rx'],
  ['emulate', "grapevine-rx: unknown command 'emulate'"],
  ['simulate --nods 3', 'Did you mean --nodes?'],
  ['simulate --nodes', 'argument missing'],
  ['simulate --nodes 1', 'a whole number from 2 to 1000'],
  ['simulate --nodes 2.5', 'a whole number from 2 to 1000'],
  ['simulate --loss 2', 'a number from 0 to 1'],
  ['simulate --loss 5%', 'a number from 0 to 1'],
  ['simulate --loss=', 'a number from 0 to 1'],
  ['simulate -o fanout=2', 'tuning'],
  ['simulate -o name=ada', 'cannot set "name"'],
  ['simulate 100', 'too many arguments'],
  ['simulate -o fanout', 'expected KEY=VALUE'],
  ['simulate -o tuning.fanout=0', 'a whole number from 1 to 64, not 0'],
])('"grapevine-rx %s" exits with 2 and prints "%s"', async (line, words) => {
  expect(await run(line)).toEqual({ status: 2, out: '', err: expect.stringContaining(words) as string })
})

test('`simulate` shows its progress when stderr is a terminal [slow]', async () => {
  const { err } = await run(`${quick} --repeats 2`, { isTTY: true })
  expect(err).toMatch(/^seed 3: start \.\.\.\nseed 3: idle [^]*seed 4: start/)
})
