import { cacheTag } from 'next/cache'

export default async function Page() {
  'use cache'
  cacheTag('prerendered')
  return <p>{`price ${Math.random()}`}</p>
}
