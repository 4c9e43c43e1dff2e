import { execaSync } from 'execa'
import { type Browser, chromium } from 'playwright-core'

/** Starts the Chromium that is on the PATH. */
export const startBrowser = (): Promise<Browser> => {
  const executablePath = ['chromium', 'chromium-browser', 'google-chrome'].map(findProgram).find((path) => path !== '')
  if (executablePath === undefined)
    throw new Error('this test needs Chromium on the PATH (Debian: apt install chromium)')
  return chromium.launch({ executablePath })
}

const findProgram = (name: string): string => execaSync('which', [name], { reject: false }).stdout
