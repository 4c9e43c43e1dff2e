// A test that not every system can run says so in its title, or in that of a `describe` around it: `[needs IPv6]`.
import { createServer } from 'node:net'

const canListenOn = (host) =>
  new Promise((resolve) => {
    const server = createServer().once('error', () => resolve(false))
    server.listen(0, host, () => server.close(() => resolve(true)))
  })

/** Each function returns whether this system meets the need. */
const needs = {
  IPv6: () => canListenOn('::1'),
  '127.0.0.2': () => canListenOn('127.0.0.2'),
  sh: () => process.platform !== 'win32',
  Linux: () => process.platform === 'linux',
}

/** CI on Linux runs every test, so that no test can be skipped everywhere. */
const maySkip = !(process.env.CI && process.platform === 'linux')

const titleOf = ({ name, parent }) => (parent === undefined ? '' : `${titleOf(parent)} ${name}`.trim())

/** Skips a test that is about to start if this system lacks something that it needs, and prints the reason. */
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
