import { NextResponse } from 'next/server'

export const revalidate = 3600

export const GET = () => new NextResponse(`price ${Math.random()}`)
