import type { Output } from '../command.js'
import type { Progress } from './time-driver.js'

/** One line of a terminal that shows the progress and the elapsed time. */
export interface ProgressBar {
  readonly show: Progress
  /** Removes the line. Call it before printing anything else. */
  readonly clear: () => void
}

const barLength = 24

/** A progress bar on a terminal; nothing elsewhere. */
export const progressBar = (terminal: Output, nowMs: () => number = () => performance.now()): ProgressBar => {
  if (terminal.isTTY !== true) return { show: () => undefined, clear: () => undefined }
  const startedMs = nowMs()
  const clear = (): void => void terminal.write('\r\u001b[2K')
  return {
    clear,
    show: (share, phase) => {
      const filled = Math.round(Math.min(1, share) * barLength)
      const bar = '█'.repeat(filled) + '░'.repeat(barLength - filled)
      const percent = `${Math.floor(Math.min(1, share) * 100)} %`.padStart(5)
      const whole = `${bar} ${percent}  ${clockTime(nowMs() - startedMs)}  ${phase}`
      terminal.write(`\r\u001b[2K${whole.slice(0, (terminal.columns ?? 80) - 1)}`)
    },
  }
}

const clockTime = (ms: number): string => {
  const seconds = Math.floor(ms / 1000)
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}`
}
