import { unstable_cache } from 'next/cache'
import { connection, NextResponse } from 'next/server'

const price = unstable_cache(async () => `price ${Math.random()}`, [], { tags: ['unstable'] })

export const GET = async () => {
  await connection()
  return new NextResponse(await price())
}
