/** A sample value, about 100 bytes as JSON. `at` is the time of the write, in microseconds. */
export type Value = Readonly<Record<'user' | 'room' | 'status' | 'device', string> & { at: number }>

export const valueOf = (i: number, nowMs: number): Value => ({
  user: `user-${1e7 + i}`,
  room: `room-${100 + (i % 900)}`,
  status: 'online',
  device: 'mobile',
  at: Math.round(nowMs * 1000),
})

/** The nodes' encryption key. */
export const key = Buffer.alloc(32, 'a key for benchmarks')
