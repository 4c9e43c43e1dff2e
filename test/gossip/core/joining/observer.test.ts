import { filter, ignoreElements, map, merge } from 'rxjs'
import { observe } from '../../../../src/gossip/core/joining/observer.js'
import { requestRow } from '../../../../src/gossip/core/state/digests/digest.js'
import { ofKind } from '../../../../src/lib/pure/operators.js'
import { addressOf, delta, row } from '../support/make.js'
import { inFramesOf, reply } from '../support/scene.js'

const page = (name: string, next?: string) =>
  ({ kind: 'replied', ...reply('s', { deltas: [delta({ name })], next }) }) as const

test("an observer reads the view page by page, and emits `joined` once, after the last page's peers", () =>
  inFramesOf(10, ({ state, hot, act, network, effects$, see }) => {
    state.seeds.replace([addressOf('s')], 0)
    const answers = { s: '-1' }
    const { ask } = network(answers, { 1: page('a', 'b'), 2: page('b') })
    const rounds = '  r-------r---'
    const pages = '   -2----------'
    const expected = '-a(bj)------'

    act(pages, {
      2: () => {
        answers.s = '-2'
      },
    })
    const peers$ = effects$.pipe(
      ofKind('membership'),
      map(({ event }) => event.peer),
    )
    see(merge(peers$, observe(hot(rounds), ask, state).pipe(map(() => 'j'))), expected)
  }))

test('an observer requests each page once, and also tries its seeds and a peer after two rounds with no reply', () =>
  inFramesOf(250, ({ state, hot, act, network, see }) => {
    state.seeds.replace([addressOf('s')], 0)
    const answers = { s: '-1' }
    const { ask, asked$ } = network(answers, { 1: page('p') })
    const rounds = '  r---r---r---r---r----'
    const silence = ' ------s--------------'
    const expected = 's---s---s-------(sp)-'

    act(silence, {
      s: () => {
        answers.s = '-'
      },
    })
    see(merge(asked$, observe(hot(rounds), ask, state).pipe(ignoreElements())), expected)
  }))

test('an observer forgets a peer that a reply requests, but not one that it only lists', () =>
  inFramesOf(10, ({ state, hot, act, network, effects$, see }) => {
    state.seeds.replace([addressOf('s')], 0)
    const answers = { s: '-1' }
    const { ask } = network(answers, {
      1: { kind: 'replied', ...reply('s', { deltas: [delta({ name: 'a' }), delta({ name: 'b' })] }) },
      2: { kind: 'replied', ...reply('s', { rows: [row({ name: 'a' }), requestRow('b')] }) },
    })
    const rounds = '  r---r--'
    const pages = '   --2----'
    const expected = '-----b-'

    act(pages, {
      2: () => {
        answers.s = '-2'
      },
    })
    const forgotten$ = effects$.pipe(
      ofKind('membership'),
      filter(({ event }) => event.kind === 'forgotten'),
      map(({ event }) => event.peer),
    )
    see(merge(forgotten$, observe(hot(rounds), ask, state).pipe(ignoreElements())), expected)
  }))
