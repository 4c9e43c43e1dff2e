import { serverSentEvents } from '../../../src/integrations/angular/server-sent-events.js'

test.each([502, 401])(
  'after status %i a browser tries again within 0.5 s, then less often, and at least every 10 s',
  async (status) => {
    jest.useFakeTimers({ now: 0 })
    Object.assign(globalThis, { document: { baseURI: 'http://shop/' } })
    const attemptsMs: number[] = []
    jest.spyOn(globalThis, 'fetch').mockImplementation(() => {
      attemptsMs.push(Date.now())
      return Promise.resolve(new Response(null, { status }))
    })
    const subscription = serverSentEvents('/feed', { silenceMs: 25_000 }).subscribe()
    await jest.advanceTimersByTimeAsync(120_000)
    subscription.unsubscribe()
    jest.useRealTimers()

    const pausesMs = attemptsMs.slice(1).map((atMs, i) => atMs - attemptsMs[i]!)
    expect(pausesMs[0]).toBeLessThanOrEqual(500)
    expect(pausesMs.at(-1)).toBeGreaterThanOrEqual(5000)
    expect(Math.max(...pausesMs)).toBeLessThanOrEqual(10_000)
    expect(attemptsMs.at(-1)).toBeGreaterThanOrEqual(110_000)
  },
)
