// Display helpers for names and times. Times use the browser's time zone.
import type { Since } from '../message.js'

const collator = new Intl.Collator(undefined, { numeric: true })

/** Sorts `api-2` before `api-10`. */
export const byName = (one: { name: string }, other: { name: string }): number => collator.compare(one.name, other.name)

const minutes = { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' } as const
const toMinute = new Intl.DateTimeFormat(undefined, minutes)
const toSecond = new Intl.DateTimeFormat(undefined, { ...minutes, second: '2-digit' })
const day = new Intl.DateTimeFormat(undefined, { month: 'short', day: 'numeric' })

export const formatMinute = (at: number): string => toMinute.format(at)
export const formatSecond = (at: number): string => toSecond.format(at)

/** The time of day, with the date unless it is today. */
export const formatTime = (at: number, now: number): string =>
  day.format(at) === day.format(now) ? formatSecond(at) : `${day.format(at)} ${formatSecond(at)}`

export const formatSince = ({ since, mayBeOlder }: Since, now: number): string =>
  `since ${formatTime(since, now)}${mayBeOlder ? ' or earlier' : ''}`
