import { asyncScheduler, Subject, throttleTime } from 'rxjs'
import { watch } from 'vue'
import { formatRun } from '../run/link.js'
import { limits } from '../run/run.js'
import type { Player } from './player.js'

/** Safari throws if a page changes its address more than 100 times in 30 s, as dragging a slider would. */
const minIntervalMs = 400

/** Records what's playing in the URL so that it survives a reload. A plain link would scroll the page. */
export const setFragment = (fragment: string): void => history.replaceState(history.state, '', `#${fragment}`)

/** Keeps the visitor's run in the URL, until the returned function is called. */
export const keepRunInAddress = (player: Player): (() => void) => {
  const { pathname } = location
  const changes = new Subject<void>()
  const subscription = changes
    .pipe(throttleTime(minIntervalMs, asyncScheduler, { leading: true, trailing: true }))
    .subscribe(() => {
      const fragment = fragmentOf(player)
      // The router changes the address before it unmounts us.
      if (fragment !== undefined && location.pathname === pathname) setFragment(fragment)
    })
  const stopWatching = watch(
    () => fragmentOf(player),
    () => changes.next(),
  )
  return () => {
    stopWatching()
    subscription.unsubscribe()
  }
}

/**
 * Returns the same fragment as "Link to this run" while time is stopped. While it runs, or has more to replay, the
 * fragment keeps the run's own end, so it doesn't change with every frame. A scene or a damaged link keeps its address.
 */
const fragmentOf = (player: Player): string | undefined => {
  const { run, sceneId, isPlaying, problem } = player.state
  if (sceneId !== undefined || problem !== undefined) return undefined
  if (isPlaying || run.endMs < limits.maxEndMs) return formatRun(run)
  const { played } = player
  return formatRun(played.actions.length < run.actions.length ? run : played)
}
