import { execaSync } from 'execa'
import { type Browser, chromium } from 'playwright-core'

/** The headless shell has the same engine, and spends no CPU time on the windows of a browser. */
const programs = ['chromium-headless-shell', 'chromium', 'chromium-browser', 'google-chrome']

/** Starts the Chromium that is on the PATH. */
export const startBrowser = (): Promise<Browser> => {
  const executablePath = programs.map(findProgram).find((path) => path !== '')
  if (executablePath === undefined)
    throw new Error('this test needs Chromium on the PATH (Debian: apt install chromium)')
  // On a machine without a GPU, Chromium would emulate one.
  return chromium.launch({ executablePath, args: ['--disable-gpu'] })
}

const findProgram = (name: string): string => execaSync('which', [name], { reject: false }).stdout
