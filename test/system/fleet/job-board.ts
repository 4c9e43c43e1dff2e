import type { Page } from 'playwright-core'
import { startNode } from '../../support/processes.js'

/** Runs the built job board in its own process group, as a shell would. */
export const startJobBoard = (env: Record<string, string> = {}) => {
  const demo = startNode(['examples/fleet/dist/demo/main.js'], { env: { PORT: '0', ...env }, detached: true })
  // Killing only the launcher would orphan the gateway and the workers.
  const killGroup = () => process.kill(-demo.child.pid!, 'SIGKILL')
  process.prependListener('exit', killGroup)
  void demo.exited.then(() => process.off('exit', killGroup))
  const url = async () => /running at (\S+)/.exec(await demo.prints('Ctrl-C'))![1]!
  return { demo, url }
}

/** Returns locators and helpers for the job board's UI. */
export const boardOn = (page: Page) => {
  const card = (name: string) => page.getByRole('article', { name })
  return {
    card,
    rows: (text: string) => page.getByRole('listitem').filter({ hasText: text }),
    hasStatus: (worker: string, status: string) => card(worker).getByText(status).waitFor(),
    /** Waits until the worker has a job that is 10–29% done, so most of the work is still ahead. */
    isBusy: (worker: string) =>
      card(worker)
        .getByText(/^[12]\d%$/)
        .first()
        .waitFor(),
    click: (worker: string, name: string) =>
      page.getByRole('group', { name: worker }).getByRole('button', { name, exact: true }).click(),
  }
}

// The default signal handlers would skip the exit listeners.
process.on('SIGINT', () => process.exit(130))
process.on('SIGTERM', () => process.exit(143))
