// Drives Debian's Chromium, Firefox and WebKit through one interface. Playwright needs its own builds of the last two.
import { execaSync } from 'execa'
import puppeteer, { type LaunchOptions } from 'puppeteer-core'
import { until } from '../../support/polling.js'
import { reservePorts } from '../../support/ports.js'
import { startProcess } from '../../support/processes.js'

/** A browser with one tab. */
export interface Tab extends AsyncDisposable {
  open(url: string): Promise<unknown>
  reload(): Promise<unknown>
  evaluate(expression: string): Promise<unknown>
}

const pathOf = (program: string): string => {
  const { stdout } = execaSync('which', [program], { reject: false })
  if (stdout === '') throw new Error(`${program} is not on the PATH; run \`.ci/run browsers\` as root to install it`)
  return stdout
}

const startPuppeteer = async (options: LaunchOptions): Promise<Tab> => {
  const browser = await puppeteer.launch({ ...options, defaultViewport: null, timeout: 120_000 })
  const page = await browser.newPage()
  page.setDefaultTimeout(120_000)
  return {
    open: (url) => page.goto(url),
    reload: () => page.reload(),
    evaluate: (expression) => page.evaluate(expression),
    [Symbol.asyncDispose]: () => browser.close(),
  }
}

/** Uses the WebDriver protocol, because Puppeteer doesn't support WebKit. It needs a display, such as Xvfb's. */
const startWebKit = async (): Promise<Tab> => {
  const port = await reservePorts()
  const driver = startProcess(pathOf('WebKitWebDriver'), [`--port=${port}`])
  const call = async (method: string, path: string, body?: object): Promise<unknown> => {
    const response = await fetch(`http://127.0.0.1:${port}${path}`, {
      method,
      body: body ? JSON.stringify(body) : null,
    })
    const { value } = (await response.json()) as { value: unknown }
    if (!response.ok) throw new Error(`WebKit failed at ${path}: ${JSON.stringify(value)}`)
    return value
  }
  await until(async () => (await call('GET', '/status').catch(() => undefined)) !== undefined, { timeoutMs: 60_000 })
  const { sessionId } = (await call('POST', '/session', { capabilities: {} })) as { sessionId: string }
  const session = `/session/${sessionId}`
  return {
    open: (url) => call('POST', `${session}/url`, { url }),
    reload: () => call('POST', `${session}/refresh`, {}),
    evaluate: (expression) => call('POST', `${session}/execute/sync`, { script: `return (${expression})`, args: [] }),
    [Symbol.asyncDispose]: async () => {
      await call('DELETE', session)
      driver.kill()
    },
  }
}

export const engines: Record<string, () => Promise<Tab>> = {
  Chromium: () =>
    startPuppeteer({
      executablePath: pathOf('chromium-headless-shell'),
      headless: 'shell',
      args: ['--no-sandbox', '--disable-gpu'],
    }),
  Firefox: () => startPuppeteer({ browser: 'firefox', executablePath: pathOf('firefox-esr') }),
  WebKit: startWebKit,
}
