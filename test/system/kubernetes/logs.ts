import { openSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { interval } from 'rxjs'
import { machines } from './machines.js'

/** A line of output from a pod. */
export interface Line {
  readonly pod: string
  readonly atMs: number
  readonly stream: string
  readonly text: string
}

/** Returns everything that the pods have printed so far, in chronological order. */
export type Logs = () => readonly Line[]

/**
 * Follows containerd's log files for the pods. Unlike `kubectl logs`, this works for deleted pods, for a machine that
 * is cut off, and without the API server.
 */
export const followLogs = (): Logs => {
  const files = new Map<string, { readonly descriptor: number; content: string }>()
  // The kubelet deletes a terminated pod's log files, but they stay readable if we already have them open.
  const openNewFiles = (folder: string): void => {
    try {
      for (const path of readdirSync(folder, { recursive: true, encoding: 'utf8' })) {
        if (!path.endsWith('.log') || files.has(path)) continue
        files.set(path, { descriptor: openSync(join(folder, path), 'r'), content: '' })
      }
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    }
  }
  interval(250).subscribe(() => machines.forEach(({ podLogs }) => openNewFiles(podLogs)))
  return () =>
    [...files]
      .flatMap(([path, file]) => {
        file.content += readFileSync(file.descriptor, 'utf8')
        const pod = path.split('_')[1]! // the path is NAMESPACE_POD_UID/CONTAINER/ATTEMPT.log
        return [...file.content.matchAll(/^(\S+) (\S+) \S (.*)\n/gm)].map(([, time = '', stream = '', text = '']) => ({
          pod,
          atMs: Date.parse(time),
          stream,
          text,
        }))
      })
      .sort((a, b) => a.atMs - b.atMs)
}
