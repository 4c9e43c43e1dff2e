// Takes the README's screenshot of the job board: `npm run pictures`. It looks best with the Inter font.
import { writeFileSync } from 'node:fs'
import { startBrowser } from '../test/support/browser.ts'
import { boardOn, startJobBoard } from '../test/system/fleet/job-board.ts'
import { screenshotAsWebp } from './pictures.mjs'

const { demo, url } = startJobBoard()
const browser = await startBrowser()
const page = await browser.newPage({ viewport: { width: 1120, height: 600 }, deviceScaleFactor: 1.5 })
page.setDefaultTimeout(120_000)
const { rows, isBusy, click } = boardOn(page)

await page.goto(await url())
await rows('finished').nth(7).waitFor()
await isBusy('bob')
await click('bob', 'Freeze')
const [job] = /job-\w+/.exec(await rows('requeuing').first().innerText())
await rows(`is running ${job}`).nth(1).waitFor()
await page.mouse.move(0, 0)

const input = await page.screenshot({ fullPage: true })
writeFileSync('docs/images/job-board.webp', screenshotAsWebp(input, 64))
await Promise.all([browser.close(), demo.end('SIGINT')])
