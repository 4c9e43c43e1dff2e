import type { IncomingMessage, ServerResponse } from 'node:http'

export const urlOf = ({ url = '/' }: IncomingMessage): URL => new URL(url, 'http://inspector')

export const sendJson = (response: ServerResponse, status: number, body: object): void => {
  response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body))
}
