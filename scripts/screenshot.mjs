// Takes the dashboard screenshot for the operations guide, using a real inspector on a simulated cluster after an
// incident. Needs Chromium, and looks best with the Inter font (Debian: apt install chromium fonts-inter).
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterIncident } from '../test/integrations/inspector/incident.ts'
import { startBrowser } from '../test/support/browser.ts'
import { screenshotAsWebp } from './pictures.mjs'

const file = join(import.meta.dirname, '../docs/images/dashboard.webp')

const { inspector } = await afterIncident(12, 60_000)
const browser = await startBrowser()
try {
  const page = await browser.newPage({ viewport: { width: 1440, height: 1800 }, locale: 'en-GB', timezoneId: 'UTC' })
  await page.goto(inspector.url)
  await page.getByText('Live', { exact: true }).waitFor()
  // Crop the screenshot just below the member list.
  const { y: chartsY } = await page.locator('history-charts').boundingBox()
  const height = chartsY - 4
  const input = await page.screenshot({ fullPage: true, clip: { x: 0, y: 0, width: 1440, height } })
  writeFileSync(file, screenshotAsWebp(input, 32))
} finally {
  await Promise.all([browser.close(), inspector.close()])
}
