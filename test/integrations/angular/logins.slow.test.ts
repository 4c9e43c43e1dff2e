import { join } from 'node:path'
import { buildSync } from 'esbuild'
import type { GossipFeedOptions } from 'grapevine-rx/angular'
import { BehaviorSubject, firstValueFrom, map, NEVER } from 'rxjs'
import type * as Bundle from './logins-bundle.js'

const loadBundle = (): typeof Bundle => {
  const entryPoints = [join(__dirname, 'logins-bundle.ts')]
  const [script] = buildSync({ entryPoints, bundle: true, format: 'cjs', write: false }).outputFiles
  const module = { exports: {} }
  const run = eval(`(module) => {${script!.text}\n}`) as (module: object) => void
  run(module)
  return module.exports as typeof Bundle
}
const { ng, toObservable, createApplication, injectCluster, injectSharedMap, provideGossip } = loadBundle()

const wait = (ms: number): Promise<void> => jest.advanceTimersByTimeAsync(ms)
const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))

/** Answers after 200 ms with a map whose only key is the request's tenant, or else its token's user. */
class Server {
  status = 200
  /** An unready server sends the map as incomplete and empty. */
  isReady = true
  readonly requests: Headers[] = []

  readonly fetch = async (_: unknown, init?: RequestInit): Promise<Response> => {
    const headers = new Headers(init?.headers)
    this.requests.push(headers)
    await sleep(200)
    const [user = ''] = (headers.get('authorization') ?? '').split('.')
    if (user === '' || this.status !== 200) return new Response(null, { status: user === '' ? 401 : this.status })
    const set = this.isReady ? [[headers.get('x-tenant') ?? user, 1]] : []
    const maps = [{ name: 'orders', isWhole: this.isReady, set, deleted: [] }]
    const start = (body: ReadableStreamDefaultController): void => {
      const send = (message: object): void => body.enqueue(Buffer.from(`data: ${JSON.stringify(message)}\n\n`))
      send({ format: 1, kind: 'all', maps, events: [{ kind: 'joined', peer: user }] })
      const keepAlives = setInterval(() => send({ kind: 'changes', events: [] }), 10_000)
      init?.signal?.addEventListener('abort', () => clearInterval(keepAlives))
    }
    return new Response(new ReadableStream({ start }))
  }
}

let server: Server
let closePage: (() => void) | undefined
beforeEach(() => {
  closePage = undefined
  jest.useFakeTimers({ doNotFake: ['nextTick', 'queueMicrotask'] })
  server = new Server()
  Object.assign(globalThis, { window: new EventTarget(), document: { baseURI: 'http://shop/' } })
  jest.spyOn(globalThis, 'fetch').mockImplementation(server.fetch)
})
afterEach(() => {
  closePage?.()
  jest.useRealTimers()
  jest.restoreAllMocks()
})

/** Opens a page and gives it a second to connect. `screens` lists everything that it has rendered. */
const openPage = async (options: Omit<GossipFeedOptions, 'url'>) => {
  const errors: string[] = []
  const screens: string[] = []
  const app = await createApplication({
    providers: [
      ng.provideZonelessChangeDetection(),
      { provide: ng.PLATFORM_ID, useValue: 'browser' },
      { provide: ng.ErrorHandler, useValue: { handleError: ({ message }: Error) => errors.push(message) } },
      provideGossip({ url: '/feed', user: () => 'ada', ...options }),
    ],
  })
  closePage = () => app.destroy()
  // eslint-disable-next-line @typescript-eslint/no-unsafe-class-instance-assignment -- Angular's injectors only implement their classes
  const inPage = <T>(work: () => T): T => ng.runInInjectionContext(app.injector, work)
  const cluster = inPage(() => injectCluster())
  const orders = inPage(() => injectSharedMap('orders'))
  const screen = ng.computed(() => `${cluster.connection()}: ${[...orders().keys()].join()}`)
  inPage(() => ng.effect(() => screens.push(screen())))
  await wait(1000)
  return { cluster, orders, screen, screens, errors, inPage }
}

describe("provideGossip's user", () => {
  it("hides the last user's data as soon as it changes, before any effect has run", async () => {
    const user = ng.signal('ada')
    const { cluster, orders, screens } = await openPage({ user, headers: () => ({ authorization: user() }) })
    expect([orders().size, cluster.events().length]).toEqual([1, 1])
    user.set('bob')
    expect([orders().size, cluster.events().length]).toEqual([0, 0])
    const known = jest.fn()
    cluster.membersKnown$.subscribe(known)
    expect(known).not.toHaveBeenCalled()
    await wait(1000)
    expect(known).toHaveBeenCalled()
    expect(screens).toEqual(['connecting: ', 'open: ada', 'connecting: ', 'open: bob'])
    expect(server.requests).toHaveLength(2)
  })

  it("is checked again with each message, in case it doesn't read a signal", async () => {
    let user = 'ada'
    const { screens } = await openPage({ user: () => user, headers: () => ({ authorization: user }) })
    user = 'bob'
    await wait(11_000)
    expect(screens).toEqual(['connecting: ', 'open: ada', 'connecting: ', 'open: bob'])
  })

  it('is reported once if it returns an object, and the page connects when it recovers', async () => {
    let isBroken = true
    const user = (): string => (isBroken ? ({} as string) : 'ada')
    const { screen, errors } = await openPage({ user, headers: () => ({ authorization: 'ada' }) })
    await wait(5000)
    expect([screen(), server.requests]).toEqual(['lost: ', []])
    isBroken = false
    await wait(2000)
    expect([screen(), errors]).toEqual(['open: ada', [expect.stringContaining("must return the user's id")]])
  })

  it("doesn't loop with an effect that logs in again when access is denied", async () => {
    server.status = 401
    const user = ng.signal(0)
    const { cluster, inPage } = await openPage({ user, headers: () => ({ authorization: 'ada' }) })
    inPage(() => ng.effect(() => cluster.connection() === 'denied' && user.update((id) => id + 1)))
    await wait(10_000)
    expect(user()).toBe(1)
  })

  it('must be a function', () => {
    expect(() => provideGossip({ url: '/feed', user: 'ada' as never })).toThrow('must be a function')
  })
})

describe("provideGossip's headers", () => {
  const tenantPage = async () => {
    const token = ng.signal('ada.1')
    const tenant = ng.signal('acme')
    return { token, tenant, ...(await openPage({ headers: () => ({ authorization: token(), 'x-tenant': tenant() }) })) }
  }

  it('reconnects for a new tenant or token without emptying the page', async () => {
    const { token, tenant, screens } = await tenantPage()
    token.set('ada.2')
    await wait(1000)
    tenant.set('globex')
    await wait(1000)
    expect(screens).toEqual(['connecting: ', 'open: acme', 'open: globex'])
    expect(server.requests.map((headers) => headers.get('authorization'))).toEqual(['ada.1', 'ada.2', 'ada.2'])
  })

  it.each([
    { problem: { status: 502 }, state: 'lost' },
    { problem: { isReady: false }, state: 'open' },
  ])('keeps the data for a new token, but not for a new tenant, if the server has $problem', async (row) => {
    const { token, tenant, screen } = await tenantPage()
    Object.assign(server, row.problem)
    token.set('ada.2')
    await wait(2000)
    expect(screen()).toBe(`${row.state}: acme`)
    tenant.set('globex')
    await wait(300)
    expect(screen()).toBe(`${row.state}: `)
  })

  it('ends up with the last tenant after many quick switches', async () => {
    const { tenant, screen } = await tenantPage()
    for (let i = 1; i <= 20; i++) {
      tenant.set(`tenant-${i}`)
      await wait(100)
    }
    await wait(5000)
    expect(screen()).toBe('open: tenant-20')
  })

  it("follows an Observable's later values, and ignores its later error", async () => {
    const tenant = new BehaviorSubject('acme')
    const headers$ = tenant.pipe(map((name) => ({ authorization: 'ada', 'x-tenant': name })))
    const { screens, errors } = await openPage({ headers: () => headers$ })
    tenant.next('acme')
    tenant.next('globex')
    await wait(1000)
    tenant.error(new Error('gone'))
    await wait(1000)
    expect([screens, server.requests.length, errors]).toEqual([['connecting: ', 'open: acme', 'open: globex'], 2, []])
  })

  it('is called once per connection, and keeps the connection if a signal changes but the values stay the same', async () => {
    const session = ng.signal({ token: 'ada' })
    const headers = jest.fn(() => ({ authorization: session().token }))
    await openPage({ headers })
    expect(headers).toHaveBeenCalledTimes(1)
    session.set({ token: 'ada' })
    await wait(30_000)
    expect([headers.mock.calls.length, server.requests.length]).toEqual([2, 1])
  })

  it.each([
    { name: 'the same token', tokenOf: () => 'ada', maxRequests: 1 },
    { name: 'a fresh ticket', tokenOf: (call: number) => `ada.${call}`, maxRequests: 3 },
  ])("doesn't loop if it sets a loading flag that it reads and returns $name, yet follows the tenant", async (row) => {
    const loading = ng.signal(0)
    const tenant = ng.signal('acme')
    let calls = 0
    const { screen, errors } = await openPage({
      headers: async () => {
        const headers = { authorization: row.tokenOf(++calls), 'x-tenant': tenant() }
        loading.set(loading() + 1)
        await sleep(50)
        loading.set(loading() - 1)
        return headers
      },
    })
    await wait(60_000)
    expect(screen()).toBe('open: acme')
    expect(server.requests.length).toBeLessThanOrEqual(row.maxRequests)
    expect(calls).toBeLessThanOrEqual(20)
    tenant.set('globex')
    await wait(21_000)
    expect([screen(), errors]).toEqual(['open: globex', []])
  })

  it('can renew an expired token itself, and is retried if that fails', async () => {
    const token = ng.signal('expired')
    const renew = jest.fn().mockRejectedValueOnce(new Error('offline')).mockResolvedValue('ada.2')
    const { screen, errors } = await openPage({
      headers: async () => {
        if (token() === 'expired') token.set((await renew()) as string)
        return { authorization: token() }
      },
    })
    await wait(5000)
    expect([screen(), errors.length, server.requests.length]).toEqual(['open: ada', 1, 1])
  })

  it('connects as soon as a denied token is replaced', async () => {
    const token = ng.signal('')
    const { screen } = await openPage({ headers: () => ({ authorization: token() }) })
    await wait(60_000)
    expect(screen()).toBe('denied: ')
    token.set('ada')
    await wait(300)
    expect(screen()).toBe('open: ada')
  })

  it('is called again if its first call hangs', async () => {
    const headers = jest.fn().mockReturnValueOnce(NEVER).mockReturnValue({ authorization: 'ada' })
    const { screens } = await openPage({ headers })
    await wait(26_000)
    expect(screens).toEqual(['connecting: ', 'lost: ', 'open: ada'])
  })

  it('can call toObservable, which Angular refuses inside an effect', async () => {
    const token = ng.signal('ada')
    const { screen, errors } = await openPage({
      headers: async () => ({ authorization: await firstValueFrom(toObservable(token)) }),
    })
    expect([screen(), errors]).toEqual(['open: ada', []])
  })
})
