// For mutation tests. RxJS throws an unhandled error from a timer, which would end Stryker's worker or count against the next mutant.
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
