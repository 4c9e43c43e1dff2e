// Clients that call shop.ts continuously, and then check that nothing it confirmed was lost.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { get } from 'node:http'
import { json } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'

const clientsPerOperation = 3
const ordersPerCheck = 50
const pauseMs = 100

/** Sends a request and resolves to `{ value }`, or to `{ error }` with the error code. */
export const request = async ({ socketPath }, path) => {
  try {
    const [response] = await once(get({ socketPath, path, agent: false }), 'response')
    return await json(response)
  } catch ({ code }) {
    return { error: code }
  }
}

export class ShopClients {
  /** The processes to send requests to, like a load balancer's backends. */
  targets = []
  /** The ids of the orders whose jobs were confirmed as completed. */
  orders = []
  /** The path and error of each failed request. */
  failures = []
  /** Maps each key to whether the shared map must contain it. Keys whose last write is unconfirmed are left out. */
  flags = new Map()
  #sequence = 0
  #loops = []
  #isRunning = false

  start() {
    this.#isRunning = true
    const operations = [(id) => this.#order(id), (key) => this.#set(key), (key) => this.#setAndDelete(key)]
    this.#loops = operations.flatMap((operation) =>
      Array.from({ length: clientsPerOperation }, () => this.#repeat(operation)),
    )
  }

  async stop() {
    this.#isRunning = false
    await Promise.all(this.#loops)
  }

  /**
   * Checks that `target` has every confirmed write. It also resubmits each confirmed order, which would rerun the job
   * if its record had been lost.
   */
  async check(target) {
    for (let i = 0; i < this.orders.length; i += ordersPerCheck) {
      const replies = this.orders.slice(i, i + ordersPerCheck).map((id) => request(target, `/order/${id}`))
      for (const { error } of await Promise.all(replies)) assert.ifError(error)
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

  async #order(id) {
    const { error } = await this.#request(`/order/${id}`)
    if (error === undefined) this.orders.push(id)
  }

  async #set(key) {
    const { error } = await this.#request(`/set/${key}`)
    if (error === undefined) this.flags.set(key, true)
  }

  async #setAndDelete(key) {
    const replies = [await this.#request(`/set/${key}`), await this.#request(`/delete/${key}`)]
    if (replies.every(({ error }) => error === undefined)) this.flags.set(key, false)
  }

  async #request(path) {
    const reply = await request(this.targets[this.#sequence % this.targets.length], path)
    if (reply.error !== undefined) this.failures.push({ path, ...reply })
    return reply
  }
}
