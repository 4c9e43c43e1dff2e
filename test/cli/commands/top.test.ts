import type { Member } from '../../../src/cli/commands/inspect.js'
import { TopView } from '../../../src/cli/commands/top.js'

const members = ['ada', 'bob', 'cem', 'dan'].map((name): Member => {
  const status = name === 'cem' ? 'failed' : 'alive'
  return {
    name,
    address: '10.0.0.1:9000',
    status,
    isReady: true,
    isDraining: false,
    roles: [],
    uptimeMs: 5000,
    values: { 'a\n': 'x'.repeat(50) },
  }
})
const screenOf = (view: TopView): string[] =>
  view.lines(members, { width: 34, height: 6 }).map((line) => line.trimEnd())

test('top shows failed members first, cuts long lines, and scrolls up to the last member', () => {
  const view = new TopView('shop', { name: 'ada', silentForMs: 0 }, false)
  expect(screenOf(view)).toEqual([
    'shop: 3 alive, 1 failed, 0 left, …',
    'NAME  STATUS  UPTIME  VALUES',
    'cem   failed  5 s     a\\n="xxxxxx…',
    'ada   alive   5 s     a\\n="xxxxxx…',
    'bob   alive   5 s     a\\n="xxxxxx…',
    'q quit  ↑↓ scroll  1-3 of 4',
  ])
  view.scroll('pagedown')
  expect(screenOf(view).at(-1)).toContain('2-4 of 4')
})

test('top says when its view is outdated', () => {
  expect(screenOf(new TopView('shop', { name: 'ada', silentForMs: 9000 }, false))[0]).toBe('shop: no answer for 9 s')
})
