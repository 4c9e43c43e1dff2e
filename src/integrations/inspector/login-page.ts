import { hash } from 'node:crypto'
import type { ServerResponse } from 'node:http'

/** A link can't retry: it would either drop the URL's fragment, which names the dashboard's page, or not reload. */
const script = `document.querySelector('button').onclick = () => location.reload()`

const loginPage = (wasRejected: boolean): string => `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark">
<title>Log in · grapevine-rx</title>
<link rel="icon" href="data:,">
<body style="font: 16px/1.5 system-ui, sans-serif; max-width: 32rem; margin: 15vh auto; padding: 0 1rem">
<h1>Log in to the inspector</h1>
${wasRejected ? '<p role="alert"><b>The inspector rejected that token.</b></p>' : ''}
<p>Enter <b>any username</b>, and the inspector's <b>token as the password</b>.</p>
<p>The token is the <code>token</code> option that your application passes to <code>inspect</code>.</p>
<p><button style="font: inherit">Try again</button></p>
<script>${script}</script>
`

/** Whether the response asks a browser to log in before it opens a page. Other clients get the usual JSON error. */
export const wantsLoginPage = (response: ServerResponse): boolean => {
  const { method, headers } = response.req
  return response.hasHeader('www-authenticate') && method === 'GET' && headers.accept?.includes('text/html') === true
}

/** Explains how to log in. The browser shows this page when the user cancels its prompt. */
export const sendLoginPage = (response: ServerResponse): void => {
  response.writeHead(401, {
    'content-type': 'text/html; charset=utf-8',
    'content-security-policy':
      `default-src 'none'; script-src 'sha256-${hash('sha256', script, 'base64')}'; style-src 'unsafe-inline'; ` +
      "img-src data:; frame-ancestors 'none'",
  })
  response.end(loginPage(response.req.headers.authorization !== undefined))
}
