import { NEVER } from 'rxjs'
import { checked } from '../../../src/integrations/angular/feed-options.js'

test.each([
  ['users', 'user'],
  ['userId', 'user'],
  ['header', 'headers'],
  ['withcredentials', 'withCredentials'],
])('provideGossip refuses %s as a misspelling of %s', (typed, meant) => {
  expect(() => checked({ url: '/feed', [typed]: true })).toThrow(`has no option "${typed}"; did you mean "${meant}"?`)
})

test("provideGossip ignores a configuration object's other fields", () => {
  const options = { url: '/feed', uri: '/api', theme: 'dark' }
  expect(checked(options)).toBe(options)
})

test.each([
  { url: '/feed', feed: 'orders', feeds: [] },
  { feed$: NEVER, uri: '/api', users: [] },
])("provideGossip doesn't take a field for an option that it wouldn't use (%#)", (options) =>
  expect(checked(options)).toBe(options),
)

test('provideGossip refuses feed as a misspelling of feed$ if there is no url', () =>
  expect(() => checked({ feed: NEVER } as never)).toThrow('did you mean "feed$"?'))
