// Compresses the docs' pictures, which ship in the package. Needs Debian's pngquant and webp.
import { execFileSync } from 'node:child_process'

const stdinToStdout = ['-quiet', '-o', '-', '--', '-']

/** Converts a PNG to a WebP with this many colors. */
export const screenshotAsWebp = (png, colorCount) => {
  const input = execFileSync('pngquant', ['--nofs', '--speed=1', String(colorCount), '-'], { input: png })
  return execFileSync('cwebp', ['-z', '9', ...stdinToStdout], { input })
}

/** Converts an animated GIF to a WebP, without loss. */
export const animationAsWebp = (gif) =>
  execFileSync('gif2webp', ['-m', '6', '-min_size', ...stdinToStdout], { input: gif })
