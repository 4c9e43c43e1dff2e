// fast-write-atomic has no types. This declares the part of its public API that the shared map uses.
declare module 'fast-write-atomic' {
  const writeAtomic: {
    /** Writes a temporary file in the same folder, flushes it to the disk, and renames it. */
    readonly promise: (path: string, content: Buffer) => Promise<void>
  }
  export default writeAtomic
}
