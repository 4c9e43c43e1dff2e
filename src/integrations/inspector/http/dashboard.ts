import type { ServerResponse } from 'node:http'
import { dashboardFile } from './dashboard-files.js'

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
  const file = await dashboardFile(name)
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
