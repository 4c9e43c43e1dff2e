import type { Delta, DeltaEntry, DigestRow, Message } from '../../../../src/gossip/core/state/messages/message.js'
import type { Effect } from '../../../../src/gossip/core/state/journal.js'
import { RecordedCluster } from '../recorded-cluster.js'

/**
 * Logs what happens in a simulated cluster, with one line per message and per event that subscribers see. Nodes are
 * identified by host, because two of them may have the same name.
 */
export class Transcript {
  readonly cluster: RecordedCluster
  readonly #lines: string[]

  constructor(title: string) {
    this.#lines = [title]
    this.cluster = new RecordedCluster(
      {},
      {
        watch: ({ address }, _input, effects) => {
          for (const text of effects.map(eventText)) if (text !== undefined) this.#write(address.host, text)
        },
      },
    )
  }

  /**
   * Starts a new section with the given heading. If `messages` is set, the section lists messages as well as events.
   */
  note(text: string, { messages = false } = {}): void {
    this.#lines.push('', `${text}:`)
    this.cluster.network.tap((message, from, to) => {
      if (messages) this.#write(`${from.host} -> ${to.host}`, messageText(message))
    })
  }

  get text(): string {
    return `${this.#lines.join('\n')}\n`
  }

  #write(who: string, what: string): void {
    this.#lines.push(`  ${(this.cluster.nowMs / 1000).toFixed(2).padStart(7)} s  ${who.padEnd(14)} ${what}`.trimEnd())
  }
}

const eventText = (effect: Effect): string | undefined => {
  switch (effect.kind) {
    case 'update': {
      const { peer, key, kind, value, version } = effect.update
      return `* ${peer}: ${key} ${kind === 'set' ? `= ${JSON.stringify(value)}` : kind} (version ${version})`
    }
    case 'membership':
      return `* ${effect.event.peer} ${effect.event.kind}`
    case 'diagnostic':
      return `* ${effect.diagnostic.kind}: ${effect.diagnostic.message}`
    case 'yielded':
      return '* stops'
    default:
      return undefined
  }
}

const messageText = (message: Message): string => {
  switch (message.type) {
    case 'digest':
      return list('digest', message.rows.map(rowText))
    case 'reply':
      return list('reply', [...message.rows.map(rowText), ...message.deltas.map(deltaText)])
    case 'pull':
      return list('pull', message.rows.map(rowText))
    case 'deltas':
      return list('deltas', message.deltas.map(deltaText))
    case 'rumor': {
      const suspicions = (message.suspicions ?? []).map(({ name }) => `suspects ${name}`)
      const probes = (message.probes ?? []).map(
        ({ name, result = 'request' }) => `indirect probe of ${name}: ${result}`,
      )
      return list('rumor', [...message.deltas.map(deltaText), ...suspicions, ...probes])
    }
    case 'refusal':
      return `refusal: ${message.reason}`
  }
}

const list = (type: string, parts: readonly string[]): string => `${type.padEnd(7)} ${parts.join(', ')}`.trimEnd()

const rowText = ({ name, generation, maxVersion }: DigestRow): string =>
  generation === 0 ? `${name}?` : `${name} v${maxVersion}`

const deltaText = ({ name, fromVersion, toVersion, entries }: Delta): string =>
  `${name} v${fromVersion}..v${toVersion} {${entries.map(entryText).join(', ')}}`

const entryText = ({ key, kind, value }: DeltaEntry): string =>
  kind === 'set' ? `${key} = ${JSON.stringify(value)}` : `${key} ${kind}`
