// For mutation testing: fails the current test on an unhandled RxJS error. RxJS would otherwise throw it from a timer,
// which would crash Stryker's worker or be blamed on the next mutant.
import { setTimeout as afterTimers } from 'node:timers/promises'
import { config } from 'rxjs'

const unhandled: unknown[] = []

beforeEach(() => {
  config.onUnhandledError = (cause) => unhandled.push(cause)
})

afterEach(async () => {
  await afterTimers()
  expect(unhandled.splice(0)).toEqual([])
})
