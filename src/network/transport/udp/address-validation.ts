import { randomBytes } from 'node:crypto'
import { BoundedMap } from '../../../core/lib/bounded-map.js'

/** An address that has not proved that it receives datagrams gets at most this many times the bytes it sent. */
const maxAmplification = 3

/** How long a proof counts: the address may belong to another machine later. */
const validForMs = 10 * 60_000

/** How long an answer waits for the proof. It is already encoded, and the keys of the node may change. */
const maxWaitMs = 2000

const maxValidAddresses = 4096
const maxChallenges = 64
const maxAnswersPerChallenge = 4

/** No message begins with a line break, so the first byte distinguishes these from messages. */
const challengePrefix = '\n?'
const proofPrefix = '\n!'
const tokenBytes = 8
const challengeBytes = challengePrefix.length + 2 * tokenBytes

type Send = (datagram: Uint8Array) => void

interface Challenge {
  readonly token: string
  /** Each sends one answer that waits for the proof. */
  readonly answers: (() => void)[]
}

/**
 * Protects third parties from this node. The sender's address of a datagram can be forged, so that a short request makes the node send a
 * long answer to a victim. The node therefore sends a short challenge first, and the answer once the challenge has come back.
 * (QUIC does the same: RFC 9000, section 8.1.)
 */
export class AddressValidation {
  readonly #validUntilMs = new BoundedMap<string, number>(maxValidAddresses)
  readonly #challenges = new BoundedMap<string, Challenge>(maxChallenges)

  /** Returns the function that answers one received datagram. All its answers and its challenge share one budget. */
  limit(address: string, receivedBytes: number, send: Send): Send {
    let budgetBytes = maxAmplification * receivedBytes
    return (answer) => {
      if (answer.length + challengeBytes <= budgetBytes || this.#isValid(address)) {
        budgetBytes -= answer.length
        return send(answer)
      }
      const deadlineMs = performance.now() + maxWaitMs
      const token = this.#hold(address, () => {
        if (performance.now() < deadlineMs) send(answer)
      })
      if (challengeBytes <= budgetBytes) send(Buffer.from(challengePrefix + token))
      budgetBytes = 0
    }
  }

  /** Answers a challenge of another node, or checks the proof for a challenge of this one. */
  receive(datagram: Buffer, address: string, send: Send): void {
    if (datagram.length !== challengeBytes) return
    const text = datagram.toString('latin1')
    if (text.startsWith(challengePrefix)) return send(Buffer.from(text.replace(challengePrefix, proofPrefix), 'latin1'))
    const challenge = this.#challenges.get(address)
    if (challenge === undefined || text !== proofPrefix + challenge.token) return
    this.#challenges.delete(address)
    this.#validUntilMs.set(address, performance.now() + validForMs)
    for (const answer of challenge.answers) answer()
  }

  /** Keeps an answer until the address returns the token. */
  #hold(address: string, answer: () => void): string {
    const { token = randomBytes(tokenBytes).toString('hex'), answers = [] } = this.#challenges.get(address) ?? {}
    this.#challenges.set(address, { token, answers: [...answers, answer].slice(-maxAnswersPerChallenge) })
    return token
  }

  #isValid(address: string): boolean {
    return performance.now() < (this.#validUntilMs.get(address) ?? -Infinity)
  }
}
