import type { Json } from '../../../index.js'
import type { Update } from './messages.js'

interface Entry {
  readonly value: Json
  readonly version: number
  readonly expiresAt: number | null
}

/** The map of one peer as old nodes keep it. */
export class LegacyMap {
  readonly entries = new Map<string, Entry>()

  constructor(
    readonly name: string,
    public maxVersion: number,
  ) {}

  /** Writes a key as its owner does: with the next version. */
  write(key: string, value: Json, expiresAt: number | null): void {
    this.maxVersion += 1
    this.entries.set(key, { value, version: this.maxVersion, expiresAt })
  }

  /** Takes a newer entry from another node. */
  take(key: string, entry: Entry): void {
    this.maxVersion = entry.version
    this.entries.set(key, entry)
  }

  /** Writes all keys again, with versions above the given one. */
  raiseAbove(version: number): void {
    this.maxVersion = version
    for (const [key, { value, expiresAt }] of this.entries) this.write(key, value, expiresAt)
  }

  /** The entries above a version, in ascending order. Old nodes ignore an entry that follows a higher version. */
  after(version: number): Update[] {
    return [...this.entries]
      .filter(([, entry]) => entry.version > version)
      .sort(([, a], [, b]) => a.version - b.version)
      .map(([key, entry]) => [this.name, key, entry.value, entry.version, entry.expiresAt])
  }

  /** Removes the expired entries and returns their keys. */
  expire(nowMs: number): string[] {
    const expired = [...this.entries].flatMap(([key, { expiresAt }]) =>
      expiresAt !== null && expiresAt <= nowMs ? [key] : [],
    )
    for (const key of expired) this.entries.delete(key)
    return expired
  }
}
