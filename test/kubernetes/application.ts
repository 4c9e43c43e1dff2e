/** What the drill adds to the server of the Docker guide: requests between pods, a shared map and a job. */
import type { RequestListener } from 'node:http'
import { setTimeout as delay } from 'node:timers/promises'
import type { Gossip } from 'grapevine-rx'
import { createJobs } from 'grapevine-rx/jobs'
import { createMessages } from 'grapevine-rx/messages'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { firstValueFrom } from 'rxjs'

/** Serves `/ROUTE/ID`. The response is JSON, or status 500 with the error. */
export const createHandler = (gossip: Gossip): RequestListener => {
  const messages = createMessages(gossip)
  messages.answer('order', (id: string) => delay(20, id))
  const orders = createSharedMap(gossip, 'orders')
  gossip.delayReady('orders', orders.ready())
  const jobs = createJobs(gossip)
  // Scheduled earlier, the job would make up for each second of the first start, and rightly report those runs as late.
  void gossip.joined().then(
    () =>
      jobs.schedule('tick', '* * * * * *', async ({ scheduledAt }) => {
        console.log(`job ${scheduledAt.getTime()}`)
        await delay(200)
      }),
    () => undefined,
  )

  const routes: Readonly<Record<string, (id: string) => Promise<unknown>>> = {
    owner: (id) => firstValueFrom(messages.request(gossip.owner(id), 'order', id)),
    any: (id) => firstValueFrom(messages.requestAny('order', id)),
    write: (id) => {
      orders.set(id, true)
      return orders.replicated()
    },
    written: () => Promise.resolve([...new Map(orders.entries()).keys()]),
  }
  const serve = async (url = ''): Promise<string> => {
    const [, route = '', id = ''] = url.split('/')
    return JSON.stringify(await routes[route]!(id))
  }
  return ({ url }, response) =>
    void serve(url).then(
      (body) => response.end(body),
      (error: unknown) => response.writeHead(500).end(String(error)),
    )
}

/** The server listens only after this. The variable `DATABASE` makes a broken release. */
export const connectToDatabase = async (): Promise<void> => {
  const database = process.env['DATABASE']
  if (database === undefined) return
  await delay(database === 'silent' ? 3_600_000 : 5000, undefined, { ref: false })
  throw new Error('the database is down')
}
