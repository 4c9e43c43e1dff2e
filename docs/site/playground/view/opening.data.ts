// VitePress runs this loader at build time and inlines `data` into the page, so the opening frame renders without the
// library or any JavaScript.
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { createMarkdownRenderer } from 'vitepress'
import { cacheDir, root } from '../../.vitepress/pages.js'
import type { Frame } from '../run/frame.js'
import { isSceneId, type SceneId } from '../run/scenes.js'
import type * as OpeningFrame from '../worker/opening-frame.js'

interface Opening {
  readonly frame: Frame
  readonly scenes: readonly { readonly id: SceneId; readonly title: string; readonly html: string }[]
}

export declare const data: Opening

export default {
  async load(): Promise<Opening> {
    const { openingFrame } = createRequire(import.meta.url)(join(cacheDir, 'opening-frame.cjs')) as typeof OpeningFrame
    const markdown = await createMarkdownRenderer(root)
    const sections = readFileSync(join(root, 'docs/playground.md'), 'utf8').matchAll(/^## (.+)\n\n(.+)/gm)
    const scenes = [...sections].flatMap(([, title = '', text = '']) => {
      const id = title.toLowerCase().replaceAll(/\W+/g, '-')
      return isSceneId(id) ? { id, title, html: markdown.renderInline(text) } : []
    })
    return { frame: await openingFrame(), scenes }
  },
}
