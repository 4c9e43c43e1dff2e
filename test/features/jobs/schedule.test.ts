import * as fc from 'fast-check'
import { Schedule } from '../../../src/features/jobs/schedule.js'

const hourMs = 3_600_000

/** Returns a schedule's run times in the `hours` after `from`, as UTC times of day. */
const timesOf = (schedule: Schedule, from: string, hours: number): string[] => {
  const times: string[] = []
  const endMs = Date.parse(from) + hours * hourMs
  for (let ms = schedule.after(Date.parse(from)); ms < endMs; ms = schedule.after(ms)) {
    times.push(new Date(ms).toISOString().replace(/^.*T|(:00\.000)?Z$/g, ''))
  }
  return times
}

const days = {
  'spring in Berlin': ['Europe/Berlin', '2027-03-27T23:00Z'], // 02:00 becomes 03:00, at 01:00 UTC
  'autumn in Berlin': ['Europe/Berlin', '2027-10-30T22:00Z'], // 03:00 becomes 02:00, at 01:00 UTC
  'spring in Nuuk': ['America/Nuuk', '2027-03-27T14:00Z'], // 23:00 becomes 00:00, at 01:00 UTC
  'spring in Santiago': ['America/Santiago', '2027-09-04T16:00Z'], // 00:00 becomes 01:00, at 04:00 UTC
  'spring on Lord Howe': ['Australia/Lord_Howe', '2027-10-02T13:30Z'], // 02:00 becomes 02:30, at 15:30 UTC
} as const

test.each<[string, keyof typeof days, string[]]>([
  ['30 2 * * *', 'spring in Berlin', ['01:00']],
  ['30 2 * * *', 'autumn in Berlin', ['00:30']],
  ['0 2,14 * * *', 'spring in Berlin', ['01:00', '12:00']],
  ['0 2,14 * * *', 'autumn in Berlin', ['00:00', '13:00']],
  ['0,30 2-3 * * *', 'spring in Berlin', ['01:00', '01:00:00.001', '01:00:00.002', '01:30']],
  ['0,30 2-3 * * *', 'autumn in Berlin', ['00:00', '00:30', '02:00', '02:30']],
  ['15 10 3 * * *', 'spring in Berlin', ['01:10:15.000']],
  ['30 23 * * *', 'spring in Nuuk', ['01:00']],
  ['@daily', 'spring in Santiago', ['04:00']],
  ['15,45 2 * * *', 'spring on Lord Howe', ['15:30', '15:45']],
])('each fixed time in %j is due exactly once across the DST change (%s)', (expression, day, times) => {
  const [timezone, from] = days[day]
  expect(timesOf(new Schedule(expression, timezone, 0), from, 20)).toEqual(times)
})

test.each(['0 * * * *', '@hourly', '0 0/1 * * *', '0 0-23/1 * * *', '0 0 0-23 * * *'])(
  '%j is due every hour, even across a DST change',
  (expression) => {
    const schedule = new Schedule(expression, 'Europe/Berlin', 0)
    expect(timesOf(schedule, '2027-03-27T23:30Z', 3)).toEqual(['00:00', '01:00', '02:00'])
    expect(timesOf(schedule, '2027-10-30T23:30Z', 3)).toEqual(['00:00', '01:00', '02:00'])
  },
)

test('a cron step can start from a number (0/5), as in @Cron', () => {
  expect(timesOf(new Schedule('0 0/5 * * * *', 'UTC', 0), '2027-01-01T00:00Z', 0.2)).toEqual(['00:05', '00:10'])
})

test('catchUp() skips to the newest run that is more than catchUpMs late', () => {
  const schedule = new Schedule('*/10 * * * * *', 'UTC', 5000)
  const starts = [10_000, 25_000, 25_001, 995_000].map((nowMs) => schedule.catchUp(10_000, nowMs))
  expect(starts).toEqual([10_000, 10_000, 20_000, 980_000])
})

test("after() and catchUp() agree on the run times no matter when they're called [slow]", async () => {
  const someOf = (...values: number[]) => fc.subarray(values, { minLength: 1 })
  const offsets = fc.oneof(
    fc.nat(14 * hourMs),
    fc.nat(28).map((halfHours) => (halfHours * hourMs) / 2),
  )
  const day = fc.constantFrom(...Object.values(days))
  await fc.assert(
    fc.property(day, someOf(0, 30), someOf(0, 2, 3, 23), offsets, ([timezone, from], minutes, hours, offsetMs) => {
      const schedule = new Schedule(`${minutes.join()} ${hours.join()} * * *`, timezone, 0)
      const firstMs = schedule.after(Date.parse(from) - 24 * hourMs - 1)
      const nowMs = Date.parse(from) + offsetMs
      let newestMs = firstMs
      let ms = firstMs
      for (; ms <= nowMs; ms = schedule.after(ms)) if (ms < nowMs) newestMs = ms
      expect([schedule.after(nowMs), schedule.catchUp(firstMs, nowMs)]).toEqual([ms, newestMs])
    }),
    { numRuns: 40 },
  )
})

test("a UTC schedule doesn't load the time zone data", () => {
  const formats = jest.spyOn(Intl, 'DateTimeFormat')
  try {
    expect(new Schedule('0 3 * * *', 'UTC', 0).after(0)).toBe(3 * hourMs)
    expect(formats).not.toHaveBeenCalled()
  } finally {
    formats.mockRestore()
  }
})

test.each(['BST', 'ast', 'IST', 'PST', 'CEST'])('the abbreviation %s is refused as a time zone', (timezone) => {
  expect(() => new Schedule('0 9 * * *', timezone, 0)).toThrow('must be an IANA name like "Europe/London"')
})

test.each([
  ['UTC', 9],
  ['gmt', 9],
  ['CET', 8],
  ['EST', 14],
  ['Japan', 0],
])('the short IANA name %s works', (timezone, hour) => {
  expect(new Date(new Schedule('0 9 * * *', timezone, 0).after(Date.UTC(2027, 0))).getUTCHours()).toBe(hour)
})

test.each(['0 3 * * ? *', '0 3 ? * 2 *'])("AWS's expression %j, which ends with the year, is refused", (expression) => {
  expect(() => new Schedule(expression, 'UTC', 0)).toThrow('if the last one is the year, remove it')
})

test.each(['0 3 * * ?', '0 0 3 * * ?', '0 0 3 ? * *', '0 0 3 * * ? *'])('%j is due at 3:00', (expression) => {
  expect(timesOf(new Schedule(expression, 'UTC', 0), '2027-01-01T00:00Z', 24)).toEqual(['03:00'])
})
