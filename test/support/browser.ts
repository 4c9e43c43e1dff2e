import { execaSync } from 'execa'
import { type Browser, chromium } from 'playwright-core'

const fullBrowsers = ['chromium', 'chromium-browser', 'google-chrome']

/** Starts the Chromium that is on the PATH. The headless shell has the same engine, and spends no CPU time on the windows of a browser. */
export const startBrowser = (): Promise<Browser> => launch(['chromium-headless-shell', ...fullBrowsers])

/** Starts a Chromium with tabs and a back-forward cache, which the headless shell lacks. */
export const startFullBrowser = (): Promise<Browser> => launch(fullBrowsers, ['--disable-back-forward-cache'])

const launch = (programs: readonly string[], ignoreDefaultArgs: string[] = []): Promise<Browser> => {
  const executablePath = programs.map(findProgram).find((path) => path !== '')
  if (executablePath === undefined)
    throw new Error('this test needs Chromium on the PATH (Debian: apt install chromium)')
  // On a machine without a GPU, Chromium would emulate one.
  return chromium.launch({ executablePath, args: ['--disable-gpu'], ignoreDefaultArgs })
}

const findProgram = (name: string): string => execaSync('which', [name], { reject: false }).stdout
