import { execaSync } from 'execa'
import { type Browser, chromium } from 'playwright-core'

const fullBrowsers = ['chromium', 'chromium-browser', 'google-chrome']

/** Starts a Chromium from the PATH. Prefers the headless shell, which has the same engine but uses less CPU. */
export const startBrowser = (): Promise<Browser> => launch(['chromium-headless-shell', ...fullBrowsers])

/** Starts a full Chromium, with the tabs and back-forward cache that the headless shell lacks. */
export const startFullBrowser = (): Promise<Browser> => launch(fullBrowsers, ['--disable-back-forward-cache'])

const launch = (programs: readonly string[], ignoreDefaultArgs: string[] = []): Promise<Browser> => {
  const executablePath = programs.map(findProgram).find((path) => path !== '')
  if (executablePath === undefined)
    throw new Error('this test needs Chromium on the PATH (Debian: apt install chromium)')
  // Otherwise Chromium emulates a GPU on machines without one.
  return chromium.launch({ executablePath, args: ['--disable-gpu'], ignoreDefaultArgs })
}

const findProgram = (name: string): string => execaSync('which', [name], { reject: false }).stdout
