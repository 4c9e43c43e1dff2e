import { hostOf } from '../../../src/core/lib/address.js'
import type { Delta, DeltaEntry, DigestRow, Message } from '../../../src/core/protocol/message.js'
import type { Settings } from '../../../src/core/settings.js'
import type { Effect, Input } from '../../../src/core/step.js'
import { Lab, type Parcel } from '../../core/support/lab.js'
import type { LabNode } from '../../core/support/lab-node.js'

/**
 * A simulated cluster that writes down what happens: one line for each message and for each event that subscribers see.
 * Nodes are shown by their host, because two of them may have the same name.
 */
export class Transcript extends Lab {
  readonly #lines: string[] = []
  #showsMessages = false

  constructor(title: string, settings: Partial<Settings> = {}) {
    super({ rumorFanout: 3, ...settings })
    this.#lines.push(title)
  }

  /** Starts a paragraph. With `messages` it lists them as well. */
  note(text: string, { messages = false } = {}): void {
    this.#showsMessages = messages
    this.#lines.push('', `${text}:`)
  }

  override step(at: LabNode, input: Input): readonly Effect[] {
    const effects = super.step(at, input)
    for (const effect of effects) {
      const text = eventText(effect)
      if (text !== undefined) this.#write(hostOf(at.address), text)
    }
    return effects
  }

  override deliver(index = 0, options = {}): void {
    const parcel = this.wire[index]
    if (parcel !== undefined && this.#showsMessages) this.#writeMessage(parcel)
    super.deliver(index, options)
  }

  get text(): string {
    return `${this.#lines.join('\n')}\n`
  }

  #writeMessage({ from, to, message, isAnswer = false }: Parcel): void {
    const isLost = !to.up || to.paused || !this.reaches(from, to, isAnswer, message)
    this.#write(`${hostOf(from.address)} -> ${hostOf(to.address)}`, `${messageText(message)}${isLost ? '  LOST' : ''}`)
  }

  #write(who: string, what: string): void {
    this.#lines.push(`  ${(this.nowMs / 1000).toFixed(2).padStart(7)} s  ${who.padEnd(14)} ${what}`.trimEnd())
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
