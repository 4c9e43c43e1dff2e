import { NextResponse } from 'next/server'

export const GET = async () => {
  const options = { cache: 'force-cache', next: { tags: ['fetched'] } }
  const response = await globalThis.fetch(`http://127.0.0.1:${process.env.PORT}/random`, options)
  return new NextResponse(await response.text())
}
