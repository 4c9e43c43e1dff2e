// Records the README's animation from the built site. It shows one playground scene at double speed.
import gifenc from 'gifenc'
import { writeFileSync } from 'node:fs'
import { PNG } from 'pngjs'
import { serve } from 'vitepress'
import { formatRun } from '../docs/site/playground/run/link.ts'
import { until } from '../docs/site/playground/run/run.ts'
import { opening, scenes } from '../docs/site/playground/run/scenes.ts'
import { reservePorts } from '../test/support/ports.ts'
import { startBrowser } from '../test/support/browser.ts'
import { animationAsWebp } from './pictures.mjs'

const { GIFEncoder, applyPalette, quantize } = gifenc
const file = 'docs/images/playground.webp'
const stepMs = 200
const colorCount = 31
const unchanged = colorCount

const port = await reservePorts()
const { server } = await serve({ root: 'docs/site', port })
const browser = await startBrowser()
const page = await browser.newPage({ viewport: { width: 1100, height: 900 }, reducedMotion: 'reduce' })

// Each frame is loaded as a link to the run up to that time. Make the page's clock jump ahead, so the player gets there
// quickly.
await page.addInitScript('{ let nowMs = 0; performance.now = () => (nowMs += 250) }')
await page.goto(`http://localhost:${port}/docs/playground.html`)
await page.addStyleTag({ content: '.controls, .editor, details, .heading, .legend { display: none !important }' })
await page.getByLabel('Speed').fill('3')

const run = scenes[opening.sceneId]
const pictures = []
for (let atMs = stepMs; atMs <= run.endMs; atMs += stepMs) {
  await page.evaluate(`location.hash = '${formatRun(until(run, atMs))}'`)
  await page
    .getByRole('timer')
    .getByText(`${(atMs / 1000).toFixed(1)} s`, { exact: true })
    .waitFor()
  pictures.push(PNG.sync.read(await page.locator('.stage').screenshot()))
  process.stderr.write(`\rframe ${pictures.length} of ${run.endMs / stepMs}`)
}
await browser.close()
server.close()

// Store only the pixels that changed since the previous frame, to keep the file small enough to ship in the package.
const palette = quantize(pictures.at(-1).data, colorCount)
const frames = pictures.map(({ data }) => applyPalette(new Uint8Array(data), palette))
const { width, height } = pictures[0]
const gif = GIFEncoder()
frames.forEach((frame, index) => {
  const changes = frame.map((color, pixel) => (frames[index - 1]?.[pixel] === color ? unchanged : color))
  gif.writeFrame(changes, width, height, {
    ...(index === 0 && { palette: [...palette, [0, 0, 0]] }),
    colorDepth: 5,
    transparent: true,
    transparentIndex: unchanged,
    dispose: 1,
    delay: index === frames.length - 1 ? 3000 : stepMs / 2,
  })
})
gif.finish()
const optimized = animationAsWebp(gif.bytes())
writeFileSync(file, optimized)
console.log(`\n${file}: ${Math.round(optimized.length / 1000)} kB`)
