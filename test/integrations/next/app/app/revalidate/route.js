import { revalidatePath, revalidateTag } from 'next/cache'
import { NextResponse } from 'next/server'

export const POST = ({ nextUrl: { searchParams } }) => {
  if (searchParams.has('path')) revalidatePath(searchParams.get('path'))
  else revalidateTag(searchParams.get('tag'), searchParams.get('profile') ?? { expire: 0 })
  return new NextResponse('revalidated')
}
