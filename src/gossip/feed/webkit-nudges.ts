// In recent WebKit, `fetch` holds back a chunk that arrives right behind another until more data comes, so the end of a
// message could wait 10 s for the next keep-alive. We follow each burst of messages with comments that release it.
import type { NodeResponse } from './http-response.js'

/**
 * The pauses before each nudge, which comes 50, 400 and 2,000 ms after the last message. One isn't enough, because a
 * busy page or a slow network may get it right behind the message.
 */
const pausesMs: readonly number[] = [50, 350, 1600]

/** Schedules the nudges for one response. */
export interface Nudges {
  /** Starts over. Call it only for a message that the client gets, or the nudges would reveal hidden changes. */
  restart(): void
  stop(): void
}

/** Returns `undefined` if the client isn't WebKit. */
export const nudgesFor = (response: NodeResponse, nudge: () => void): Nudges | undefined => {
  if (!isFromWebKit(response)) return undefined
  let timer: NodeJS.Timeout | undefined
  const schedule = (index: number): void => {
    clearTimeout(timer)
    const pauseMs = pausesMs[index]
    if (pauseMs === undefined) return
    timer = setTimeout(() => {
      // A nudge would arrive right behind the data that's still queued, so wait until that has been sent.
      if (response.writableLength > 0) return schedule(0)
      nudge()
      schedule(index + 1)
    }, pauseMs).unref()
  }
  return { restart: () => schedule(0), stop: () => clearTimeout(timer) }
}

/** Safari, WebKitGTK and every browser on iOS report version 605, whereas Chromium's is frozen at 537. */
const isFromWebKit = ({ req }: NodeResponse): boolean => {
  const { headers } = req as { readonly headers?: { readonly 'user-agent'?: string } }
  return headers?.['user-agent']?.includes('AppleWebKit/6') === true
}
