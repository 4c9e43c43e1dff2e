// Writes THIRD-PARTY-NOTICES.md, which lists the license of every package whose code is bundled into dist/.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const root = join(import.meta.dirname, '..')

/**
 * Returns a package's license text, taken from its license file or else its README. If it has neither but declares MIT,
 * uses the standard MIT terms.
 */
function licenceOf(folder, { name, license, author }) {
  const read = (pattern) => {
    const file = readdirSync(folder)
      .sort()
      .find((file) => pattern.test(file))
    return file && readFileSync(join(folder, file), 'utf8')
  }
  const text = read(/^licen[cs]e/i) ?? /^#+ licen[cs]e$(.*)/ims.exec(read(/^readme/i) ?? '')?.[1]
  if (text !== undefined) return text
  if ((license?.type ?? license) !== 'MIT') throw new Error(`${name} is bundled, but its licence text is missing`)
  const [terms] = /^Permission.*/ms.exec(readFileSync(join(root, 'LICENSE'), 'utf8'))
  return `By ${author.name ?? author}. The package declares the MIT licence, and contains no text of it.\n\n${terms}`
}

function noticeOf(folder) {
  const manifest = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
  const licence = licenceOf(folder, manifest).replaceAll('\r', '').trim()
  return `## ${manifest.name} ${manifest.version}\n\n~~~text\n${licence}\n~~~\n`
}

/** Writes the notices, given the absolute path of every file that went into the bundles. */
export function writeNotices(files) {
  const folders = files.flatMap((file) => /^.*[\\/]node_modules[\\/](@[^\\/]+[\\/])?[^\\/]+/.exec(file)?.[0] ?? [])
  const notices = [...new Set(folders)].map(noticeOf).sort()
  const heading = '# Third-party notices\n\nThe folder `dist` contains code of these packages, under these licences.\n'
  writeFileSync(join(root, 'THIRD-PARTY-NOTICES.md'), [heading, ...notices].join('\n'))
}
