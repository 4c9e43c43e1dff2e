// File calls that block in a simulation, where virtual time can't wait for them, but never on a running node.
import fs from 'node:fs'
import {
  AsyncSubject,
  concatAll,
  defer,
  firstValueFrom,
  type Observable,
  of,
  onErrorResumeNextWith,
  Subject,
} from 'rxjs'
import { processScheduler } from '../../../lib/schedulers.js'
import type { MapContext } from '../context.js'

/** The functions that we use from `node:fs`. Each has a callback version and a `Sync` one. */
interface FileCalls {
  access(path: string): void
  close(file: number): void
  mkdir(path: string, options: fs.MakeDirectoryOptions): void
  open(path: string, flags: 'r'): number
  read(file: number, buffer: Buffer, options: { readonly position: number }): number
  readdir(path: string): string[]
  rm(path: string, options: fs.RmOptions): void
  rmdir(path: string): void
  stat(path: string): fs.Stats
  truncate(path: string, bytes: number): void
  utimes(path: string, accessed: Date, modified: Date): void
}

interface FileCall {
  readonly name: keyof FileCalls
  readonly args: readonly unknown[]
}

/** Reads like an async function, with `yield*` for `await`. Its runner decides whether its calls block. */
export type FileWork<T = void> = Generator<FileCall, T, unknown>

export function* call<N extends keyof FileCalls>(
  name: N,
  ...args: Parameters<FileCalls[N]>
): FileWork<ReturnType<FileCalls[N]>> {
  return (yield { name, args }) as ReturnType<FileCalls[N]>
}

/** Does the work, and returns its error instead of throwing it. */
export function* errorOf(work: FileWork<unknown>): FileWork<unknown> {
  try {
    yield* work
    return undefined
  } catch (cause) {
    return cause
  }
}

export function* exists(path: string): FileWork<boolean> {
  return (yield* errorOf(call('access', path))) === undefined
}

export const runBlocking = <T>(work: FileWork<T>): T => {
  let step = work.next()
  while (!step.done) {
    const { name, args } = step.value
    let result: unknown
    try {
      result = Reflect.apply(fs[`${name}Sync`], fs, args)
    } catch (cause) {
      step = work.throw(cause)
      continue
    }
    step = work.next(result)
  }
  return step.value
}

const runInBackground = async <T>(work: FileWork<T>): Promise<T> => {
  let step = work.next()
  while (!step.done) {
    const { name, args } = step.value
    step = await new Promise((resolve, reject) => {
      const settle = (error: Error | null, result: unknown): void => (error ? reject(error) : resolve(result))
      Reflect.apply(fs[name], fs, [...args, settle])
    }).then(
      (result) => work.next(result),
      (cause: unknown) => work.throw(cause),
    )
  }
  return step.value
}

/**
 * Runs a node's file work one piece at a time. Pieces therefore never interleave, and a stalled disk ties up only one of
 * the four threads that Node shares between files, DNS lookups and encryption.
 */
export class Disk {
  readonly #queue = new Subject<Observable<unknown>>()

  constructor(private readonly mayBlock: () => boolean) {
    this.#queue.pipe(concatAll()).subscribe()
  }

  /** Queues the work, and emits its result. The work is finished whether or not anyone subscribes. */
  run<T>(work: FileWork<T>): Observable<T> {
    const result = new AsyncSubject<T>()
    const start$ = (): Observable<T> => {
      defer(() => (this.mayBlock() ? of(runBlocking(work)) : runInBackground(work))).subscribe(result)
      return result
    }
    this.#queue.next(defer(start$).pipe(onErrorResumeNextWith()))
    return result
  }

  /** Like `run`, but returns a promise. */
  finish<T>(work: FileWork<T>): Promise<T> {
    // eslint-disable-next-line rxjs-x/no-ignored-default-value -- work always has a result or an error
    return firstValueFrom(this.run(work))
  }
}

const disks = new WeakMap<MapContext['gossip'], Disk>()

/** Returns the node's `Disk`. It also blocks once the node has stopped, so locks are released before the process exits. */
export const diskOf = ({ gossip, namespace }: MapContext): Disk => {
  const isSimulated = namespace.scheduler !== processScheduler
  return disks.getOrInsertComputed(gossip, () => new Disk(() => isSimulated || gossip.status === 'stopped'))
}
