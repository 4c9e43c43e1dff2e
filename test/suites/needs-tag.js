// A test that can't run on every system declares its requirement in its own title or an enclosing `describe`'s, for
// example `[needs IPv6]`.
import { createServer } from 'node:net'

const canListenOn = (host) =>
  new Promise((resolve) => {
    const server = createServer().once('error', () => resolve(false))
    server.listen(0, host, () => server.close(() => resolve(true)))
  })

/** A check for each requirement, which returns whether this system meets it. */
const needs = {
  IPv6: () => canListenOn('::1'),
  '127.0.0.2': () => canListenOn('127.0.0.2'),
  sh: () => process.platform !== 'win32',
  Linux: () => process.platform === 'linux',
}

/** Whether tests may be skipped. CI on Linux never skips, so every test runs somewhere. */
const maySkip = !(process.env.CI && process.platform === 'linux')

const titleOf = ({ name, parent }) => (parent === undefined ? '' : `${titleOf(parent)} ${name}`.trim())

/** Skips a test that's about to start if this system doesn't meet its requirements, and prints its title. */
export async function skipIfUnsupported(test) {
  const title = titleOf(test)
  for (const [, need] of title.matchAll(/\[needs (.+?)\]/g)) {
    if (!(need in needs)) throw new Error(`"${title}" must need one of: ${Object.keys(needs).join(', ')}`)
    if (!maySkip || (await needs[need]())) continue
    test.mode = 'skip'
    process.stderr.write(`SKIP ${title}\n`)
    return
  }
}
