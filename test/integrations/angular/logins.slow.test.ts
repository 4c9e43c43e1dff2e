import { join } from 'node:path'
import { buildSync } from 'esbuild'
import type { GossipFeedOptions } from 'grapevine-rx/angular'
import { BehaviorSubject, firstValueFrom, map, NEVER, Subject } from 'rxjs'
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

/** Answers after 200 ms with a map whose only key is the request's tenant, or else its token's or cookie's user. */
class Server {
  status = 200
  /** An unready server sends the map as incomplete and empty. */
  isReady = true
  /** The browser's login cookie. */
  cookie: string | undefined
  /** Who a request without credentials counts as. The server denies it by default. */
  guest = ''
  readonly requests: Headers[] = []
  /** Ends the latest feed. */
  endFeed = (): void => {}

  readonly fetch = async (_: unknown, init?: RequestInit): Promise<Response> => {
    const headers = new Headers(init?.headers)
    this.requests.push(headers)
    const cookie = init?.credentials === 'omit' ? undefined : this.cookie
    await sleep(200)
    const [user = ''] = (headers.get('authorization') ?? headers.get('x-token') ?? cookie ?? this.guest).split('.')
    if (user === '' || this.status !== 200) return new Response(null, { status: user === '' ? 401 : this.status })
    const set = this.isReady ? [[headers.get('x-tenant') ?? user, 1]] : []
    const maps = [{ name: 'orders', isWhole: this.isReady, set, deleted: [] }]
    const start = (body: ReadableStreamDefaultController): void => {
      const send = (message: object): void => body.enqueue(Buffer.from(`data: ${JSON.stringify(message)}\n\n`))
      const details = [{ key: user, kind: 'set', version: 1 }]
      const values = [{ name: 'gateway', isWhole: true, set: [[user, 1]], deleted: [], details }]
      send({ format: 1, kind: 'all', maps, values, events: [{ kind: 'joined', peer: user }] })
      const keepAlives = setInterval(() => send({ kind: 'changes', events: [] }), 10_000)
      init?.signal?.addEventListener('abort', () => clearInterval(keepAlives))
      this.endFeed = () => {
        clearInterval(keepAlives)
        body.close()
      }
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

  it('makes the connection "connecting" as soon as a denied guest logs in, before any effect has run', async () => {
    const user = ng.signal<string | undefined>(undefined)
    const { cluster, screens } = await openPage({ user })
    server.cookie = 'bob'
    user.set('bob')
    expect(cluster.connection()).toBe('connecting')
    await wait(300)
    expect(screens).toEqual(['connecting: ', 'denied: ', 'connecting: ', 'open: bob'])
  })

  it('stays logged in on a page that logs out when a session expires', async () => {
    const user = ng.signal<string | undefined>('ada')
    const { cluster, screen, inPage } = await openPage({ user })
    inPage(() => ng.effect(() => user() !== undefined && cluster.connection() === 'denied' && user.set(undefined)))
    for (const name of ['bob', 'bob', 'bob', 'ada']) {
      await wait(2000)
      expect([user(), screen()]).toEqual([undefined, 'denied: '])
      server.cookie = name
      user.set(name)
      await wait(300)
      expect([user(), screen()]).toEqual([name, `open: ${name}`])
      server.cookie = undefined
      server.endFeed()
    }
  })

  it.each(['', 'guest'])('backs off if a page logs out and in after each denial (guest: %p)', async (guest) => {
    Object.assign(server, { cookie: '', guest })
    const user = ng.signal<string | undefined>('ada')
    const { cluster, screen, inPage } = await openPage({ user })
    let logins = 0
    const logInAgain = async (): Promise<void> => {
      user.set(undefined)
      await sleep(300)
      logins++
      user.set('ada')
    }
    inPage(() => ng.effect(() => cluster.connection() === 'denied' && void logInAgain()))
    await wait(60_000)
    expect(logins).toBeLessThanOrEqual(18)
    server.cookie = 'ada'
    await wait(11_000)
    expect(screen()).toBe('open: ada')
  })

  it('causes no error if the server denies access', async () => {
    const { screen, errors } = await openPage({ user: () => undefined })
    expect([screen(), errors]).toEqual(['denied: ', []])
  })

  it('must be a function', () => {
    expect(() => provideGossip({ url: '/feed', user: 'ada' as never })).toThrow('must be a function')
  })
})

describe('a page without the "user" option', () => {
  const namesUser = expect.stringMatching(/no cookies.*"user"/) as string

  it("sends no cookie, so it can't show one user's data to the next", async () => {
    Object.assign(server, { cookie: 'ada', guest: 'guest' })
    const { screens, errors } = await openPage({ user: undefined })
    expect([screens, errors]).toEqual([['connecting: ', 'open: guest'], []])
  })

  it.each([401, 403])('reports one error that names the option if the server keeps answering %d', async (status) => {
    Object.assign(server, { cookie: 'ada', guest: 'guest', status })
    const { screen, errors } = await openPage({ user: undefined })
    await wait(60_000)
    expect([screen(), errors]).toEqual(['denied: ', [namesUser]])
  })

  it('reports no error if the server is down', async () => {
    Object.assign(server, { guest: 'guest', status: 502 })
    const { screen, errors } = await openPage({ user: undefined })
    await wait(60_000)
    expect([screen(), errors]).toEqual(['lost: ', []])
  })

  describe.each([
    ['the TLS handshake fails', () => jest.mocked(fetch).mockRejectedValue(new TypeError('network error'))],
    ['a proxy answers 400', () => Object.assign(server, { status: 400 })],
  ])('if %s', (_, requireCertificate) => {
    beforeEach(() => void Object.assign(server, { cookie: 'ada', guest: 'guest' }))

    it('reports one error that names client certificates, but not for a brief outage', async () => {
      requireCertificate()
      const { screen, errors } = await openPage({ user: undefined })
      await wait(5000)
      expect(errors).toEqual([])
      await wait(120_000)
      expect([screen(), errors]).toEqual(['lost: ', [expect.stringMatching(/unreachable.*client certificate.*"user"/)]])
    })

    it('reports no error if the page has connected before', async () => {
      const { screen, errors } = await openPage({ user: undefined })
      requireCertificate()
      server.endFeed()
      await wait(120_000)
      expect([screen(), errors]).toEqual(['lost: guest', []])
    })

    it('reports no error once the page has the option', async () => {
      requireCertificate()
      const { screen, errors } = await openPage({ user: () => 'me' })
      await wait(120_000)
      expect([screen(), errors]).toEqual(['lost: ', []])
    })
  })

  it("can't use withCredentials", () => {
    expect(() => provideGossip({ url: '/feed', withCredentials: true })).toThrow(/"withCredentials".* needs "user"/)
    expect(() => provideGossip({ url: '/feed', withCredentials: false })).not.toThrow()
  })
})

describe('a user id that changes before the credentials do', () => {
  it.each([undefined, null, ''])('stops sending the cookie after a logout to %p, until the next login', async (id) => {
    const user = ng.signal<string | null | undefined>('ada')
    server.cookie = 'ada'
    const { screens } = await openPage({ user })
    user.set(id)
    await wait(5000)
    server.cookie = 'bob'
    user.set('bob')
    await wait(300)
    expect(screens).toEqual(['connecting: ', 'open: ada', 'connecting: ', 'denied: ', 'connecting: ', 'open: bob'])
  })

  it.each(['authorization', 'x-token'])("shows the public feed after a logout, without the user's %s", async (name) => {
    const user = ng.signal<string | undefined>('ada')
    server.guest = 'guest'
    const { screens } = await openPage({ user, headers: () => Promise.resolve({ [name]: 'ada' }) })
    user.set(undefined)
    await wait(5000)
    user.set('ada')
    await wait(300)
    expect(screens.filter((screen) => screen.startsWith('open'))).toEqual(['open: ada', 'open: guest', 'open: ada'])
  })

  it('sends no fresh ticket after a logout, but keeps the other headers', async () => {
    const user = ng.signal<string | undefined>('ada')
    let tickets = 0
    await openPage({ user, headers: () => ({ authorization: `ada.${++tickets}`, 'x-tenant': 'acme' }) })
    user.set(undefined)
    await wait(100)
    expect([...server.requests.at(-1)!.keys()]).toEqual(['accept', 'x-tenant'])
  })

  it.each([{ cookie: 'ada' }, { headers: () => ({ authorization: 'ada' }) }])(
    'sends the credentials of a page that has had no user yet: %p',
    async ({ cookie, headers }) => {
      const user = ng.signal<string | null | undefined>(undefined)
      server.cookie = cookie
      const { screen } = await openPage({ user, headers })
      for (const id of [null, 'ada']) {
        user.set(id)
        await wait(300)
        expect(screen()).toBe('open: ada')
      }
    },
  )

  it.each([true, false])("waits for the next user's token (in a signal: %p)", async (isTracked) => {
    const user = ng.signal('ada')
    const token = ng.signal('ada')
    const headers = () => ({ authorization: isTracked ? token() : ng.untracked(token) })
    const { screens } = await openPage({ user, headers })
    user.set('bob')
    await wait(500)
    token.set('bob')
    await wait(isTracked ? 300 : 2000)
    expect(screens).toEqual(['connecting: ', 'open: ada', 'connecting: ', 'open: bob'])
  })

  it('connects if the token stays the same, and clears the page when it changes after all', async () => {
    const user = ng.signal('ada')
    const token = ng.signal('ada')
    const { screen } = await openPage({ user, headers: () => ({ authorization: token() }) })
    user.set('ada as admin')
    await wait(3000)
    expect(screen()).toBe('open: ada')
    server.status = 503
    token.set('bob')
    await wait(100)
    expect(screen()).toBe('connecting: ')
  })

  it("retracts the last user's values on updates$, and hides them from a new subscriber", async () => {
    const user = ng.signal('ada')
    const { cluster } = await openPage({ user, headers: () => ({ authorization: user() }) })
    const collect = (): string[] => {
      const updates: string[] = []
      cluster.updates$.subscribe(({ kind, key, reason }) => updates.push(`${reason ?? kind} ${key}`))
      return updates
    }
    const early = collect()
    user.set('bob')
    const late = collect()
    await wait(1000)
    expect([early, late]).toEqual([['set ada', 'missed ada', 'set bob'], ['set bob']])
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

  it("drops the last tenant's map if it finds a new tenant only when it reconnects", async () => {
    let tenant = 'acme'
    const { screen } = await openPage({ headers: () => ({ authorization: 'ada', 'x-tenant': tenant }) })
    await wait(1000)
    tenant = 'globex'
    server.isReady = false
    server.endFeed()
    await wait(1000)
    expect(screen()).toBe('open: ')
  })

  it("starts no timer in Angular's zone when an Observable emits there", async () => {
    const headers$ = new Subject<Record<string, string>>()
    const { screen, inPage } = await openPage({ headers: () => headers$ })
    let isInZone = false
    jest
      .spyOn(
        inPage(() => ng.inject(ng.NgZone)),
        'runOutsideAngular',
      )
      .mockImplementation((work) => {
        const wasInZone = isInZone
        isInZone = false
        const result = work()
        isInZone = wasInZone
        return result
      })
    const timersInZone: unknown[] = []
    const start = setInterval // RxJS uses this for all its timers
    const timers = jest.spyOn(globalThis, 'setInterval').mockImplementation((work: () => void, ms?: number) => {
      if (isInZone) timersInZone.push(ms)
      return start(work, ms)
    })
    // Enough quick changes to start the timer for a suspected loop, too.
    for (let i = 0; i < 5; i++) {
      isInZone = true
      headers$.next({ authorization: `ada.${i}` })
      isInZone = false
      await wait(300)
    }
    timers.mockRestore()
    expect([screen(), timersInZone]).toEqual(['open: ada', []])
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
