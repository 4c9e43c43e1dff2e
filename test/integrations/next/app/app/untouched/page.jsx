import { unstable_cache } from 'next/cache'

const price = unstable_cache(async () => `price ${Math.random()}`, ['untouched'], { tags: ['untouched'] })

export default async function Page() {
  return <p>{await price()}</p>
}
