import { connection, NextResponse } from 'next/server'

export const GET = async () => {
  await connection()
  return new NextResponse(`price ${Math.random()}`)
}
