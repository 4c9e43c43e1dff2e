// Clients that keep writing to shop.ts, and the check of what it has promised them.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { get } from 'node:http'
import { json } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'

const cartIds = ['a', 'b', 'c', 'd', 'e', 'f']
const pauseMs = 100

/** Resolves with `{ value }`, or with the code of an error as `{ error }`. */
export const request = async ({ socketPath }, path) => {
  try {
    const [response] = await once(get({ socketPath, path, agent: false }), 'response')
    return await json(response)
  } catch ({ code }) {
    return { error: code }
  }
}

export class ShopClients {
  /** The processes that get requests, as in a load balancer. */
  targets = []
  /** The reply to each command is the index of its item in the cart. */
  commands = []
  /** Whether each key must be in the map. A key is left out while its last write is unconfirmed. */
  flags = new Map()
  #sequence = 0
  #loops = []
  #isRunning = false

  start() {
    this.#isRunning = true
    const operations = [
      ...cartIds.map((id) => (item) => this.#add(id, item)),
      (key) => this.#set(key),
      (key) => this.#setAndDelete(key),
    ]
    this.#loops = operations.map((operation) => this.#repeat(operation))
  }

  async stop() {
    this.#isRunning = false
    await Promise.all(this.#loops)
  }

  get committed() {
    return this.commands.filter(({ error }) => error === undefined)
  }

  async check(target) {
    for (const cartId of cartIds) {
      const { value: items, error: readError } = await request(target, `/cart/${cartId}`)
      assert.ifError(readError)
      assert.deepEqual(items, [...new Set(items)], 'a command was applied twice')
      for (const { item, value: index, error } of this.commands.filter(({ id }) => id === cartId)) {
        if (error === undefined) assert.equal(items[index], item, `the committed command ${item} is lost`)
        if (error === 'STORE_FAILED') assert.ok(!items.includes(item), `the failed command ${item} was applied`)
      }
    }
    const { value: keys } = await request(target, '/flags')
    for (const [key, isSet] of this.flags) assert.equal(keys.includes(key), isSet, `the write of ${key} is lost`)
  }

  async #repeat(operation) {
    while (this.#isRunning) {
      await operation(String(this.#sequence++))
      await delay(pauseMs)
    }
  }

  async #add(id, item) {
    this.commands.push({ id, item, ...(await this.#request(`/add/${id}/${item}`)) })
  }

  async #set(key) {
    const { error } = await this.#request(`/set/${key}`)
    if (error === undefined) this.flags.set(key, true)
  }

  async #setAndDelete(key) {
    const replies = [await this.#request(`/set/${key}`), await this.#request(`/delete/${key}`)]
    if (replies.every(({ error }) => error === undefined)) this.flags.set(key, false)
  }

  #request(path) {
    return request(this.targets[this.#sequence % this.targets.length], path)
  }
}
