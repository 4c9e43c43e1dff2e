import type { CoreDiagnostic } from '../../../../src/gossip/core/state/events.js'
import { Journal } from '../../../../src/gossip/core/state/journal.js'
import { at } from '../support/settings.js'

const refused = (address: string, detail: string): CoreDiagnostic => ({
  kind: 'refused-message',
  message: `${address}: ${detail}`,
  address,
})
const unsent = (address: string, detail: string): CoreDiagnostic => ({
  kind: 'transport',
  message: `could not send to ${address}: ${detail}`,
  address,
})

const dropped = (address: string, detail: string): CoreDiagnostic => ({
  kind: 'transport',
  message: `${address}: ${detail}`,
  address,
})

/** Passes diagnostics to a journal `stepMs` apart, and returns whether each one was reported. */
const admitted = (diagnostics: readonly CoreDiagnostic[], stepMs = 1000, about?: string): boolean[] => {
  const now = { ...at(0) }
  const journal = new Journal(now)
  return diagnostics.map((diagnostic, i) => {
    now.monotonicMs = i * stepMs
    journal.pass(diagnostic, about)
    return journal.take().length > 0
  })
}

test('the journal emits one `peers` effect per step, after all the other effects', () => {
  const journal = new Journal(at(0))
  for (const kind of ['peers', 'joined', 'peers'] as const) journal.emit({ kind })
  expect([journal.take(), journal.take()]).toEqual([[{ kind: 'joined' }, { kind: 'peers' }], []])
})

describe('an ongoing problem is reported once a minute', () => {
  it.each<[string, readonly CoreDiagnostic[], readonly boolean[]]>([
    [
      'even if the sender repeats the error over new connections',
      [refused('10.0.0.1:41000', 'not JSON'), refused('10.0.0.1:41001', 'not JSON')],
      [true, false],
    ],
    [
      'even if the size of the invalid data varies',
      [
        refused('10.0.0.1:41000', '5 characters that are not JSON'),
        refused('10.0.0.1:41000', '81 characters that are not JSON'),
      ],
      [true, false],
    ],
    ['per kind of error', [refused('10.0.0.1:41000', 'not JSON'), refused('10.0.0.1:41000', 'too deep')], [true, true]],
    ['per sender', [refused('10.0.0.1:41000', 'not JSON'), refused('10.0.0.2:41000', 'not JSON')], [true, true]],
    [
      'per address and error when sending fails',
      [unsent('a:1', 'EMFILE'), unsent('a:1', 'EMFILE'), unsent('a:2', 'EMFILE'), unsent('a:1', 'ENOBUFS')],
      [true, false, true, true],
    ],
    [
      'for a slow reader, even if the number of queued bytes varies',
      [dropped('a:1', 'slow-reader: 70001 bytes wait'), dropped('a:1', 'slow-reader: 80002 bytes wait')],
      [true, false],
    ],
  ])('%s', (_, diagnostics, expected) => expect(admitted(diagnostics)).toEqual(expected))

  it('even across different addresses, if the caller identifies the problem with `about`', () => {
    const twice = [dropped('10.0.0.1:41000', 'stalled'), dropped('10.0.0.1:41001', 'stalled')]
    expect(admitted(twice)).toEqual([true, true])
    expect(admitted(twice, 1000, '10.0.0.1')).toEqual([true, false])
  })

  it('for as long as it keeps recurring', () => {
    const again = Array.from({ length: 4 }, () => refused('10.0.0.1:41000', 'not JSON'))
    expect(admitted(again, 30_000)).toEqual([true, false, true, false])
  })
})
