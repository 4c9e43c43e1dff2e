import type { Command } from '../../src/core/step.js'
import { commandInputs } from '../../src/protocol/protocol.js'
import { inVirtualTime } from '../support/virtual-time.js'

const set: Command = { kind: 'set', key: 'load', value: 1, expiresInMs: Infinity }
const remove: Command = { kind: 'delete', key: 'load' }
const leave: Command = { kind: 'leave' }

// Commands: s sets, d deletes, l leaves. The inputs have the same letters in capitals.
const commands = { s: set, d: remove, l: leave }
const inputs = {
  S: { kind: 'command', command: set },
  D: { kind: 'command', command: remove },
  L: { kind: 'command', command: leave },
}

describe('commandInputs', () => {
  test('emits writes in their order, and completes with the source', () =>
    inVirtualTime(({ hot, expectObservable, expectSubscriptions }) => {
      const written = hot('-s-d-(sd)-|', commands)
      const subs = '       ^---------!'
      const expected = '   -S-D-(SD)-|'
      expectObservable(commandInputs(written)).toBe(expected, inputs)
      expectSubscriptions(written.subscriptions).toBe(subs)
    }))

  test('completes after leave', () =>
    inVirtualTime(({ hot, expectObservable, expectSubscriptions }) => {
      const written = hot('-s-l-s-d', commands)
      const subs = '       ^--!    '
      const expected = '   -S-(L|) '
      expectObservable(commandInputs(written)).toBe(expected, inputs)
      expectSubscriptions(written.subscriptions).toBe(subs)
    }))

  test('unsubscribes from its source', () =>
    inVirtualTime(({ hot, expectObservable, expectSubscriptions }) => {
      const written = hot('-s---s', commands)
      const subs = '       ^--!  '
      const expected = '   -S----'
      expectObservable(commandInputs(written), subs).toBe(expected, inputs)
      expectSubscriptions(written.subscriptions).toBe(subs)
    }))

  test('passes on an error of the source', () =>
    inVirtualTime(({ hot, expectObservable }) => {
      const written = hot('-s-#', commands)
      const expected = '   -S-#'
      expectObservable(commandInputs(written)).toBe(expected, inputs)
    }))
})
