import { cacheTag, updateTag } from 'next/cache'
import { connection } from 'next/server'
import { Suspense } from 'react'

async function price() {
  'use cache'
  cacheTag('price')
  return `price ${Math.random()}`
}

async function Price() {
  await connection()
  return <p>{await price()}</p>
}

async function update() {
  'use server'
  updateTag('price')
}

export default function Page() {
  return (
    <Suspense>
      <Price />
      <form action={update} />
    </Suspense>
  )
}
