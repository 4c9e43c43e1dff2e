import { readFile } from 'node:fs/promises'
import type { ServerResponse } from 'node:http'
import { RequestError } from './commands.js'

/**
 * `scripts/build-dashboard.mjs` puts the compressed files here. This module and the bundle that contains it, in dist/cjs/integrations/inspector, are
 * equally deep in the package, so the path is right for both.
 */
const folder = new URL('../../../../dist/dashboard/', import.meta.url)

const types: Readonly<Record<string, string>> = {
  'index.html': 'text/html; charset=utf-8',
  'main.js': 'text/javascript; charset=utf-8',
  'style.css': 'text/css; charset=utf-8',
}

/** The page loads nothing from elsewhere, runs no other script, and no other site can embed it. */
const policy = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "connect-src 'self'",
  'img-src data:',
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join('; ')

/** Sends a file of the dashboard. All browsers accept gzip. */
export const sendDashboard = async (response: ServerResponse, name: string): Promise<void> => {
  const file = await readFile(new URL(`${name}.gz`, folder)).catch(() => {
    throw new RequestError(404, 'the dashboard has not been built: npm run build')
  })
  response
    .writeHead(200, {
      'content-type': types[name],
      'content-encoding': 'gzip',
      'content-security-policy': policy,
      'x-content-type-options': 'nosniff',
      'referrer-policy': 'no-referrer',
    })
    .end(file)
}
