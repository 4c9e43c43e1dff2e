// Sends numbered messages from a host's process, and records which numbers it sent to and received from each peer.
import { Decipheriv } from 'node:crypto'
import { clearInterval, setInterval } from 'node:timers'
import { createMessages } from 'grapevine-rx/messages'

/** Counts the bytes that this process decrypts, and how many decrypted chunks contain the secret text. */
const watchDecryption = () => {
  const decrypted = { bytes: 0, secrets: 0 }
  const { update } = Decipheriv.prototype
  Decipheriv.prototype.update = function (...parameters) {
    const bytes = update.apply(this, parameters)
    decrypted.bytes += bytes.length
    if (bytes.includes('top secret')) decrypted.secrets += 1
    return bytes
  }
  return decrypted
}

/** Starts recording messages, and resolves to the commands that the test can send. */
export const startAccounting = async (gossip, print) => {
  const messages = createMessages(gossip)
  const accounts = { sent: {}, received: {}, losses: [], replies: 0, decrypted: watchDecryption() }
  const { sent, received, losses } = accounts
  let number = 0
  let timer
  messages.peers$.subscribe((peers) => {
    for (const peer of peers) sent[peer] ??= []
    print({ state: { receivers: peers.size } })
  })
  messages.of$('numbers').subscribe(({ peer, value }) => {
    received[peer] ??= []
    received[peer].push(value.number)
  })
  messages.answer('echo', (value) => value)
  messages.lost$.subscribe((lost) => losses.push(lost))
  messages.gaps$.subscribe((gap) => losses.push(gap))

  // Make some messages span many packets, so that faults can also interrupt a frame partway through.
  const nextValue = () => ({ number: ++number, padding: 'x'.repeat(Math.random() < 0.05 ? 50_000 : 10) })
  const broadcast = () => {
    messages.broadcast('numbers', nextValue())
    for (const numbers of Object.values(sent)) numbers.push(number)
  }
  const send = () => {
    const peers = Object.keys(sent)
    const peer = peers[Math.floor(Math.random() * peers.length)]
    messages.send(peer, 'numbers', nextValue())
    sent[peer].push(number)
  }
  return {
    broadcast,
    start: () => {
      timer = setInterval(() => (Math.random() < 0.5 ? broadcast() : send()), 50)
    },
    stop: () => clearInterval(timer),
    /** Sends a 1 MB request to the second host. */
    ask: () =>
      messages.request('h2', 'echo', 'top secret'.repeat(100_000)).subscribe({
        next: () => {
          accounts.replies += 1
        },
        error: ({ message }) => losses.push(message),
      }),
    report: () => {
      const counts = { relayedPeers: gossip.traffic.relayedPeers.length, roundTrips: gossip.stats.exchanges.answered }
      print({ state: { accounts: { ...accounts, ...counts } } })
    },
  }
}
