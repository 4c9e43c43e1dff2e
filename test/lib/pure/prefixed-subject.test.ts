import { PrefixedSubject } from '../../../src/lib/pure/prefixed-subject.js'

test("PrefixedSubject emits a value once to each subscriber whose prefix begins the value's key", () => {
  const subject = new PrefixedSubject<void>()
  const seen: string[] = []
  const subscribe = (prefix: string) => subject.of$(prefix).subscribe(() => seen.push(prefix))
  for (const prefix of ['', 'a', 'ab', 'ab', 'abc', 'b']) subscribe(prefix)
  subscribe('ab').unsubscribe()
  subject.next('ab')
  expect(seen.sort()).toEqual(['', 'a', 'ab', 'ab'])
})
