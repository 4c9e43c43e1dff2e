import { NextResponse } from 'next/server'

export const runtime = 'edge'

export const GET = () => new NextResponse(`price ${Math.random()}`)
