/** The CPU time of idle nodes. It is not part of `Measures`, because it is not reproducible. */
export class CpuCost {
  #ms = 0
  #nodeSeconds = 0

  /** CPU time per node and virtual second, including the simulator. `undefined` before the first measurement. */
  get msPerNodeSecond(): number | undefined {
    return this.#nodeSeconds === 0 ? undefined : this.#ms / this.#nodeSeconds
  }

  /** Runs the work, and records its CPU time. */
  async of(nodeSeconds: number, work: () => Promise<void>): Promise<void> {
    const before = process.cpuUsage()
    await work()
    const { user, system } = process.cpuUsage(before)
    this.#ms += (user + system) / 1000
    this.#nodeSeconds += nodeSeconds
  }
}
